package fileoutput_test

import (
	"context"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A named pipe that nobody reads holds up a produce no longer than its time.
func TestPipeThatNobodyReads(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := build(t, dir, "{path: pipe}").Producer()
	defer p.Close(context.Background())
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := p.Produce(ctx, batch(strings.Repeat("x", 1<<20))); err == nil { // more than a pipe holds
		t.Error("produced, though nobody has read it")
	}
}
