package fs_test

import (
	"os"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
)

// Where the system knows which files are open for writing, a file is taken when it has been closed, and not before, however long its
// writer rests.
func TestFileIsTakenWhenItIsClosed(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "probe"), "x")
	if !fs.KnowsWriters(join(dir, "probe")) {
		t.Skip("the system does not say who writes here")
	}
	must(t, os.Remove(join(dir, "probe")))
	config := consumerConfig(dir)
	config.Quiet, config.Closed = time.Millisecond, true
	consumer := openConsumer(t, config)
	half, err := os.Create(join(dir, "a"))
	must(t, err)
	_, err = half.WriteString("one, ")
	must(t, err)
	// An empty file has to be quiet: so the half one has been, too, each time that one comes.
	for range 20 {
		write(t, join(dir, "b"), "")
		delivery := receive(t, consumer)
		if got := content(t, delivery); got != "" {
			t.Fatalf("got %q, which is being written", got)
		}
		must(t, delivery.Settle(t.Context(), nil))
	}
	_, err = half.WriteString("two")
	must(t, err)
	must(t, half.Close())
	if got := content(t, receive(t, consumer)); got != "one, two" {
		t.Errorf("got %q", got)
	}

	// What is closed, or was renamed into the folder, does not wait.
	config.Directory, config.Quiet = t.TempDir(), time.Hour
	write(t, join(config.Directory, ".c"), "whole")
	must(t, os.Rename(join(config.Directory, ".c"), join(config.Directory, "c")))
	if got := content(t, receive(t, openConsumer(t, config))); got != "whole" {
		t.Errorf("got %q", got)
	}
}
