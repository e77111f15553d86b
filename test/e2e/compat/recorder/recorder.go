// Package recorder makes plugins that write down what their host tells them: the node's effective settings, the joinpoints, the
// messages. Its source is compiled against the contract of one version and runs in the host of another, so that two hosts can be
// compared by what the same plugin hears of them.
package recorder

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/gofrs/flock"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/e2e/compat/released"
)

// Names are the plugins that Lib makes: the election, the mirror, the agents of the product, and one of no special name.
func Names() []string { return []string{"failover", "cachesync", "metrics", "trace", "recorder"} }

// Lib makes a lib folder of recorders that are compiled against the contract of a version.
func Lib(tb testing.TB, against released.Build) string {
	tb.Helper()
	lib := tb.TempDir()
	file := filepath.Join(lib, Names()[0])
	Compile(tb, against, "recorder", []string{filepath.Join(released.Current(tb).Source, "test/e2e/compat/recorder/testdata/plugin/main.go")}, file)
	for _, name := range Names()[1:] {
		if err := os.Link(file, filepath.Join(lib, name)); err != nil {
			tb.Fatal(err)
		}
	}
	if err := cluster.WriteChecksums(lib); err != nil {
		tb.Fatal(err)
	}
	return lib
}

// Compile compiles source files, given by their absolute paths, as a program of a version's module: whatever of the module they
// import is that version's. Nothing is written into its tree.
func Compile(tb testing.TB, against released.Build, name string, sources []string, output string) {
	tb.Helper()
	// The folder of a version may be behind a link, which the compiler does not take for the same place.
	module, err := filepath.EvalSymlinks(against.Source)
	if err != nil {
		tb.Fatal(err)
	}
	replace := map[string]string{}
	for _, source := range sources {
		replace[filepath.Join(module, "compiled", name, filepath.Base(source))] = source
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		tb.Fatal(err)
	}
	overlay := filepath.Join(tb.TempDir(), "overlay.json")
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		tb.Fatal(err)
	}
	// Linking takes seconds, and go build skips it if its output is up to date. So all tests build into one place, and copy from there.
	kept := filepath.Join(released.Current(tb).Dist, "compiled", fmt.Sprintf("%s-%x", name, sha256.Sum256(text)))
	lock := flock.New(kept + ".lock")
	if err := errors.Join(os.MkdirAll(filepath.Dir(kept), 0o755), os.MkdirAll(filepath.Dir(output), 0o755), lock.Lock()); err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = lock.Unlock() }() // the lock also ends with the process
	cmd := exec.CommandContext(tb.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-overlay", overlay, "-o", kept, "./compiled/"+name)
	cmd.Dir, cmd.Env = module, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		tb.Fatalf("%s does not compile against %s: %v\n%s", sources, against.Name, err, out)
	}
	// Another process copies it: a child that this one forks meanwhile would inherit the open file, and the program could not be started.
	if out, err := exec.CommandContext(tb.Context(), "cp", kept, output).CombinedOutput(); err != nil {
		tb.Fatalf("cp: %v: %s", err, out)
	}
}

// Record is one line of a recorder.
type Record struct {
	// What happened: settings, before start, after start, step 3, message. At is the component.
	What, At, Message string
	Failed            bool
	// Of settings: the node's properties, those of them that nobody has set, its names, and the digest of the adapter file.
	Properties             map[string]string
	Defaults               []string
	Cluster, Node, Adapter string
	// Of a message.
	Metadata map[string]string
	Parts    []string
}

// Read returns what the plugin of that name has written into a node's data folder; nothing if it was never told anything.
func Read(dataDir, name string) ([]Record, error) {
	text, err := os.ReadFile(filepath.Join(dataDir, "recorded-"+name+".jsonl"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("recorder: %w", err)
	}
	var records []Record
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, len(text)+1)
	for lines.Scan() {
		var record Record
		if err := json.Unmarshal(lines.Bytes(), &record); err != nil {
			return nil, fmt.Errorf("recorder %s: %w: %s", name, err, lines.Text())
		}
		records = append(records, record)
	}
	return records, lines.Err()
}
