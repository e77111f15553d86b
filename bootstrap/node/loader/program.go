package loader

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
)

// BuiltInArgument is the first argument of the host's own program when it is started as a plugin; the plugin's name is the second.
const BuiltInArgument = "built-in-plugin"

// program is what is started for a plugin: a file of the lib folder, or the host's own binary, which has some plugins built in.
type program struct {
	path    string
	builtIn bool
}

// arguments returns the command-line arguments for the named plugin.
func (p program) arguments(name string) []string {
	if p.builtIn {
		return []string{BuiltInArgument, name}
	}
	return nil
}

// program finds the executable of the plugin name. A file in the lib folder takes precedence over a built-in plugin, even if the file may
// not be run: the operator who put it there expects that file, or an error.
func (f *Folder) program(name string) (program, error) {
	if f.BuiltIn(name) {
		host, err := os.Executable()
		return program{path: host, builtIn: true}, err
	}
	path, err := f.find(name)
	return program{path: path}, err
}

// BuiltIn reports whether the named plugin runs from the host's binary: it is built in, and the lib folder has no file for it.
func (f *Folder) BuiltIn(name string) bool {
	if !slices.Contains(f.options.BuiltIn, name) {
		return false
	}
	_, err := os.Lstat(filepath.Join(f.options.Dir, name+exeSuffix()))
	return os.IsNotExist(err)
}

// verify compares a program with the list of checksums and returns its checksum in hex, empty if nothing was checked. The host's own binary
// is not checked, because it is already running.
func (f *Folder) verify(name string, program program, logger *slog.Logger) (string, error) {
	if program.builtIn {
		return "", nil
	}
	return f.check(name, program.path, logger)
}
