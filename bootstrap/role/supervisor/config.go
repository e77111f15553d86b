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

// Restart is the policy for restarting a program that has exited on its own.
type Restart string

// The restart policies.
const (
	// RestartAlways restarts the program after any exit.
	RestartAlways Restart = "always"
	// RestartOnFailure restarts the program unless it exited with code 0. In that case it is not started again until the next term.
	RestartOnFailure Restart = "on-failure"
	// RestartNever never restarts the program. A non-zero exit code makes this node step down.
	RestartNever Restart = "never"
)

// Config describes the program and how to run it. This package does not modify it.
type Config struct {
	// Command is the program and its arguments. A program without a slash is looked for in PATH.
	Command []string
	// Dir is the working directory; empty for that of the node.
	Dir string
	// Env are NAME=value pairs that are added to the node's environment.
	Env []string
	// StopSignal is the name of the signal that asks the program to exit, such as SIGTERM.
	StopSignal string
	// StopTimeout is how long the program may take to exit after the role is lost. Remaining processes are then killed.
	StopTimeout time.Duration

	// NoCgroup runs the program without a dedicated control group. With one, which needs the permission to create it, no descendant can
	// escape even if the shim dies.
	NoCgroup bool

	Restart Restart
	// RestartMax is how many restarts are allowed within RestartWindow. After that this node steps down.
	RestartMax    int
	RestartWindow time.Duration
	// CoolDown is how long the node then does not stand for election.
	CoolDown time.Duration

	Warm WarmConfig
}

// Validate reports the errors that the property table cannot detect, each with its property key.
func (c Config) Validate() error {
	var faults []error
	fault := func(key, format string, args ...any) {
		faults = append(faults, fmt.Errorf(key+": "+format, args...))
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
			fault("workload.env."+name, "is not a valid name for an environment variable")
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
		if err := c.CheckDir(); err != nil {
			return "", fmt.Errorf("workload.dir: %w", err)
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

// CheckDir reports why Dir, which is set, cannot be the working directory.
func (c Config) CheckDir() error {
	info, err := os.Stat(c.Dir)
	if err == nil && !info.IsDir() {
		return fmt.Errorf("%s is not a folder", c.Dir)
	}
	return err
}

// findProgram returns the absolute path of a program. A relative path starts at the working directory of the node.
func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

// Name returns the short name of the program: the last element of its path.
func (c Config) Name() string {
	if len(c.Command) == 0 {
		return ""
	}
	return filepath.Base(c.Command[0])
}
