package jobobject

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// IsBatchFile reports whether Windows runs the program at path by cmd.exe.
func IsBatchFile(path string) bool {
	extension := strings.ToLower(filepath.Ext(strings.TrimRight(path, ". ")))
	return extension == ".bat" || extension == ".cmd"
}

// runByInterpreter makes cmd start cmd.exe for its batch file. Windows would do that too, but without an outer pair of quotes. cmd.exe then
// removes the first and the last quote of the line, which breaks a path with a space if an argument is quoted too.
func runByInterpreter(cmd *exec.Cmd) error {
	script := cmd.Path
	if filepath.VolumeName(script) == "" && !os.IsPathSeparator(script[0]) {
		script = filepath.Join(cmd.Dir, script)
	}
	script, err := filepath.Abs(script)
	if err != nil {
		return err
	}
	if _, err := os.Stat(script); err != nil { // cmd.exe would only exit with 1
		return err
	}
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return os.NewSyscallError("GetSystemDirectory", err)
	}
	words := []string{`"` + script + `"`}
	for _, arg := range cmd.Args[1:] {
		words = append(words, syscall.EscapeArg(arg))
	}
	cmd.Path = filepath.Join(system, "cmd.exe")
	cmd.SysProcAttr.CmdLine = `cmd.exe /d /s /c "` + strings.Join(words, " ") + `"`
	return nil
}
