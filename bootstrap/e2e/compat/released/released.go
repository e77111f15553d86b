// Package released builds the version that users run, commit b8ea75b, and the version of this tree, for tests that hold the one
// against the other. Both come from make dist, as users get them. The released version is taken from the repository's own history,
// built once, and kept in .tools/.
package released

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/gofrs/flock"

	"github.com/understudy-ha/understudy/bootstrap/e2e/cluster"
)

// Commit is the released version. What it reads, writes and says is what later versions are held to.
const Commit = "b8ea75bf8c367af025f69ba9dd944ed220dc192a"

// Version is what the binaries of that commit call themselves.
const Version = "b8ea75b"

// Build is one version, built.
type Build struct {
	// Binaries are the host and its plugins.
	cluster.Binaries
	// Source is the folder of its Go module, Dist what make dist has made: bin, lib with its checksums, and config. Tests
	// share both and must not change them; what starts nodes in them, or edits the config, copies it first.
	Source, Dist string
}

var (
	old     = sync.OnceValues(buildOld)
	current = sync.OnceValues(buildCurrent)
)

// Old is the released version. Where the history does not have its commit, the test fails and says what to do.
func Old(tb testing.TB) Build {
	tb.Helper()
	return get(tb, old)
}

// Current is the version of this tree.
func Current(tb testing.TB) Build {
	tb.Helper()
	return get(tb, current)
}

func get(tb testing.TB, build func() (Build, error)) Build {
	tb.Helper()
	if testing.Short() {
		tb.Skip("builds and runs whole versions; run without -short")
	}
	b, err := build()
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func buildOld() (Build, error) {
	top, err := repository()
	if err != nil {
		return Build{}, err
	}
	source := filepath.Join(top, ".tools", "released-"+Version)
	unlock, err := lock(source + ".lock")
	if err != nil {
		return Build{}, err
	}
	defer unlock()
	dist := filepath.Join(source, "dist")
	// make dist writes the checksums last: without them it was interrupted.
	if _, err := os.Stat(filepath.Join(dist, "lib", "SHA256SUMS")); err != nil {
		if err := extract(top, source); err != nil {
			return Build{}, err
		}
		if err := Make(source, "dist", "VERSION="+Version); err != nil {
			return Build{}, fmt.Errorf("build of the released version: %w", err)
		}
	}
	return inDist(source, dist)
}

// extract puts the tree of the released commit into a folder, in place of what is there.
func extract(top, source string) error {
	if err := run(top, "git", "cat-file", "-e", Commit+"^{commit}"); err != nil {
		return fmt.Errorf("the released version, commit %s, is not in this repository's history, so nothing can be compared with it; "+
			"fetch the whole history with: git fetch --unshallow (%w)", Version, err)
	}
	if err := errors.Join(os.RemoveAll(source), os.MkdirAll(source, 0o755)); err != nil {
		return fmt.Errorf("folder of the released version: %w", err)
	}
	archive := source + ".tar"
	defer os.Remove(archive)
	if err := run(top, "git", "archive", "--format=tar", "-o", archive, Commit); err != nil {
		return err
	}
	return run(source, "tar", "-xf", archive)
}

// buildCurrent builds into a folder of its own, so that it is quick when several test programs ask one after the other. Nodes of another
// test may run from dist meanwhile, and go build touches the files that are up to date: a plugin would count as replaced. So only what has
// changed comes into dist.
func buildCurrent() (Build, error) {
	top, err := repository()
	if err != nil {
		return Build{}, err
	}
	dist := filepath.Join(top, "dist", "compat")
	if err := os.MkdirAll(dist, 0o755); err != nil {
		return Build{}, fmt.Errorf("folder for the build: %w", err)
	}
	unlock, err := lock(filepath.Join(dist, "lock"))
	if err != nil {
		return Build{}, err
	}
	defer unlock()
	if err := Make(top, "dist", "DIST=dist/compat/next"); err != nil {
		return Build{}, fmt.Errorf("build of this tree: %w", err)
	}
	if err := update(dist, filepath.Join(dist, "next")); err != nil {
		return Build{}, fmt.Errorf("build of this tree: %w", err)
	}
	return inDist(top, dist)
}

// update copies the files of a folder that differ from those in dist, each in one step.
func update(dist, next string) error {
	return filepath.WalkDir(next, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(next, path)
		if err != nil {
			return err
		}
		target := filepath.Join(dist, relative)
		if entry.IsDir() {
			return os.MkdirAll(target, 0o755)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if old, err := os.ReadFile(target); err == nil && bytes.Equal(old, content) {
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if err := os.WriteFile(target+".new", content, info.Mode().Perm()); err != nil {
			return err
		}
		return os.Rename(target+".new", target)
	})
}

func inDist(source, dist string) (Build, error) {
	binaries, err := cluster.InDist(dist)
	return Build{Binaries: binaries, Source: source, Dist: dist}, err
}

func repository() (string, error) {
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", errors.New("this is no git repository, so the released version cannot be taken from its history; use a clone")
	}
	return strings.TrimSpace(string(top)), nil
}

// lock waits until no other test program builds.
func lock(path string) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	l := flock.New(path)
	if err := l.Lock(); err != nil {
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return func() { _ = l.Unlock() }, nil
}

// Make makes a target of the Makefile in a folder; the error has what it printed.
func Make(dir string, args ...string) error {
	return run(dir, "make", append([]string{"--silent"}, args...)...)
}

// run runs a command in a folder. A make above this process has no say in what it does.
func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	for _, variable := range os.Environ() {
		if key, _, _ := strings.Cut(variable, "="); key != "MAKEFLAGS" && key != "MFLAGS" && key != "MAKELEVEL" {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(output))
	}
	return nil
}
