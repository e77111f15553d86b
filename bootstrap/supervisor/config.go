// Package supervisor runs external programs for a node, and stops them before another node may take over.
//
// A program cannot check the gate. So a separate process, the shim, starts it, keeps the end of the lease, and kills the program and all
// its descendants before that moment, even if the host has crashed or is frozen. See README.md.
//
// The host's side is Workload for a program that runs on the master only, Warm for one that runs on every node, Jobs for the programs of
// workflows, and Role for floating addresses and the role hook. ShimMain is the other side.
package supervisor

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Restart says when a program that has ended by itself is started again.
type Restart string

// The restart policies.
const (
	// RestartAlways starts it again however it ended.
	RestartAlways Restart = "always"
	// RestartOnFailure starts it again unless it ended with exit code 0: then its work is done, and stays done
	// until another mastership begins.
	RestartOnFailure Restart = "on-failure"
	// RestartNever never starts it again. An exit code other than 0 means that this node cannot lead.
	RestartNever Restart = "never"
)

// Config is what to run and how. It is not changed by anything here.
type Config struct {
	// Command is the program and its arguments. A program without a slash is looked for in PATH.
	Command []string
	// Dir is the folder in which it is started; empty for the node's own.
	Dir string
	// Env are NAME=value that are set beside the node's own environment.
	Env []string
	// StopSignal asks the program to end; the name of a signal, say SIGTERM.
	StopSignal string
	// StopTimeout is how long it may take to do so when the mastership is lost. What is left then is killed.
	StopTimeout time.Duration

	// NoCgroup has the program run without a control group of its own. With one, which needs the right to make it,
	// nothing that it starts can get away even if the shim dies.
	NoCgroup bool

	Restart Restart
	// RestartMax is how many times it is started again within RestartWindow. After that this node gives the
	// mastership up.
	RestartMax    int
	RestartWindow time.Duration
	// CoolDown is how long the node then does not stand for election.
	CoolDown time.Duration

	Warm WarmConfig
}

// Validate reports the faults that the table of properties cannot know, each with its property key.
func (c Config) Validate() error {
	var faults []error
	fault := func(key, format string, args ...any) {
		faults = append(faults, fmt.Errorf(key+": "+format, args...))
	}
	if err := Supported(); err != nil {
		fault("workload.command", "%w", err)
	}
	if len(c.Command) == 0 || c.Command[0] == "" {
		fault("workload.command", "is empty; want a program and its arguments")
	}
	if c.Dir != "" && !filepath.IsAbs(c.Dir) {
		fault("workload.dir", "%q is not absolute", c.Dir)
	}
	for _, entry := range c.Env {
		name, value, found := strings.Cut(entry, "=")
		switch {
		case !found || name == "" || strings.ContainsFunc(name, unicode.IsSpace):
			fault("workload.env."+name, "is no name of an environment variable")
		case strings.ContainsRune(value, 0):
			fault("workload.env."+name, "the value has a zero byte")
		case strings.HasPrefix(name, "UNDERSTUDY_"):
			fault("workload.env."+name, "names that begin with UNDERSTUDY_ are set by the node; choose another")
		}
	}
	if _, err := stopSignal(c.StopSignal); err != nil {
		fault("workload.stop.signal", "%w", err)
	}
	return errors.Join(append(faults, c.validateWarm())...)
}

// Find looks for the program on this machine, and returns its full path. The error has the property key.
func (c Config) Find() (string, error) {
	if c.Dir != "" {
		if info, err := os.Stat(c.Dir); err != nil {
			return "", fmt.Errorf("workload.dir: %w", err)
		} else if !info.IsDir() {
			return "", fmt.Errorf("workload.dir: %s is no folder", c.Dir)
		}
	}
	program, err := findProgram(c.Command[0])
	if err != nil {
		return "", fmt.Errorf("workload.command: %w", err)
	}
	actions := c.Warm.Actions()
	for _, key := range slices.Sorted(maps.Keys(actions)) {
		if name := actions[key].Program(); name != "" {
			if _, err := findProgram(name); err != nil {
				return "", fmt.Errorf("%s: %w", key, err)
			}
		}
	}
	return program, nil
}

// findProgram returns the absolute path of a program. A relative path starts at the working directory of the node.
func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

// Name is what the program is called where a short name is wanted: the last part of its path.
func (c Config) Name() string {
	if len(c.Command) == 0 {
		return ""
	}
	return filepath.Base(c.Command[0])
}
