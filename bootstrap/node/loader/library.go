// Package loader manages the plugins in the lib folder. A plugin is a separate program: the loader verifies it, starts it, performs the
// handshake, provides its services, reports its exit and restarts it. It is the only user of go-plugin's client.
package loader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Policy determines how checksums are enforced.
type Policy string

// The policies.
const (
	// Auto is Enforce if there is a SHA256SUMS file, and Warn if there is none.
	Auto Policy = "auto"
	// Enforce refuses a plugin that SHA256SUMS does not list, or lists with another sum.
	Enforce Policy = "enforce"
	// Warn starts such a plugin anyway, and logs a warning.
	Warn Policy = "warn"
	// Off does not look.
	Off Policy = "off"
)

// Options says where plugins are and how they are run.
type Options struct {
	// Dir is the lib folder. It may be missing if the host has built-in plugins.
	Dir string
	// BuiltIn names the plugins that are compiled into the host's binary. A file of the same name in Dir takes precedence.
	BuiltIn []string
	// Checksums is Auto if empty.
	Checksums Policy
	// StartTimeout is how long a plugin may take from its start to its first answer: plugin.start.timeout. It must be set.
	StartTimeout time.Duration
	// SocketDir is where the plugins' unix sockets go, below the node's data folder. It is made if it is not
	// there, with mode 0700. If its path is too long for a socket, or it is empty, a temporary folder is used.
	SocketDir string
	// Logger takes what plugins log, with the attribute plugin; slog.Default() if nil.
	Logger *slog.Logger
	// Reattach lists, by name, the plugins that were started externally. The loader attaches to them instead of launching them.
	Reattach map[string]Reattached
	// Linger names the plugins that outlive a crashed host; none by default. The library closes its lock.
	Linger Linger
}

// Folder gives read-only access to a lib folder. Its methods may be called concurrently.
type Folder struct{ options Options }

// Library is a lib folder whose plugins can be run. Its methods may be called concurrently.
type Library struct {
	*Folder
	sockets socketDir

	mu      sync.Mutex // guards plugins and closed
	plugins map[*Plugin]struct{}
	closed  bool
}

// Open checks the lib folder and creates the folder for sockets. It starts no plugin.
func Open(options Options) (_ *Library, err error) {
	defer func() {
		if err != nil {
			options.Linger.unlock()
		}
	}()
	folder, err := Look(options)
	if err != nil {
		return nil, err
	}
	sockets, err := openSocketDir(options.SocketDir)
	if err != nil {
		return nil, err
	}
	return &Library{Folder: folder, sockets: sockets, plugins: map[*Plugin]struct{}{}}, nil
}

// Look checks that the lib folder exists. It creates nothing.
func Look(options Options) (*Folder, error) {
	if options.Checksums == "" {
		options.Checksums = Auto
	}
	if options.Logger == nil {
		options.Logger = slog.Default()
	}
	if !slices.Contains([]Policy{Auto, Enforce, Warn, Off}, options.Checksums) {
		return nil, fmt.Errorf("plugin.checksums=%s: want auto, enforce, warn or off", options.Checksums)
	}
	dir, err := filepath.Abs(options.Dir)
	if err != nil {
		return nil, fmt.Errorf("lib.dir=%s: %w", options.Dir, err)
	}
	options.Dir = dir
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist) && len(options.BuiltIn) > 0:
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("lib.dir=%s: there is no such folder; make it and put the plugins into it", dir)
	case err != nil:
		return nil, fmt.Errorf("lib.dir: %w", err)
	case !info.IsDir():
		return nil, fmt.Errorf("lib.dir=%s: this is not a folder", dir)
	}
	return &Folder{options}, nil
}

// Check reports whether Launch would start a plugin, as far as that can be seen without starting it.
func (f *Folder) Check(name string) error {
	if _, runs := f.reattachment(name); runs {
		return nil
	}
	program, err := f.program(name)
	if err == nil {
		_, err = f.verify(name, program, f.logger(name))
	}
	return err
}

// Has reports whether a plugin's file exists. Check and Launch determine whether it may run.
func (f *Folder) Has(name string) bool {
	_, err := os.Stat(filepath.Join(f.options.Dir, name+exeSuffix()))
	return err == nil
}

// List returns the sorted names of the plugins in the folder, including those that may not run.
func (f *Folder) List() ([]string, error) {
	entries, err := os.ReadDir(f.options.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list plugins: %w", err)
	}
	var names []string
	for _, entry := range entries {
		info, err := os.Stat(filepath.Join(f.options.Dir, entry.Name()))
		if err != nil || !info.Mode().IsRegular() || strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		name, isExe := strings.CutSuffix(entry.Name(), exeSuffix())
		if isExe && isExecutable(info) {
			names = append(names, name)
		}
	}
	return names, nil
}

// Close kills the plugins that are still running, and removes the folders that Open created. It may be called twice.
func (l *Library) Close() error {
	l.mu.Lock()
	l.closed = true
	running := make([]*Plugin, 0, len(l.plugins))
	for p := range l.plugins {
		running = append(running, p)
	}
	l.mu.Unlock()
	for _, p := range running {
		p.process.kill()
	}
	for _, p := range running {
		<-p.released
	}
	l.options.Linger.unlock()
	return l.sockets.remove()
}

// keep registers a plugin until it is released; false if the library is closed.
func (l *Library) keep(p *Plugin) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.plugins[p] = struct{}{}
	return true
}

func (l *Library) forget(p *Plugin) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.plugins, p)
}

// logger returns the logger for the output of the named plugin.
func (f *Folder) logger(name string) *slog.Logger {
	return f.options.Logger.With("plugin", name)
}

// level is the lowest level that the host's log takes, for the plugin's own logger.
func (f *Folder) level() slog.Level {
	for _, level := range []slog.Level{slog.LevelDebug - 4, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn} {
		if f.options.Logger.Enabled(context.Background(), level) {
			return level
		}
	}
	return slog.LevelError
}
