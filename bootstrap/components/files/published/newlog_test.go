package published

import (
	"path/filepath"
	"testing"
)

// Only the name of a new log is synced. Without that, a power cut can remove the log, and its group is written again.
func TestALogThatCouldNotBeCreatedIsStillNew(t *testing.T) {
	root := t.TempDir()
	l := New(root, true)
	if err := l.Announce(File{Key: "k", Staged: filepath.Join(root, "missing", "file")}); err == nil || l.size != 0 {
		t.Errorf("the log has the size %d after the error %v", l.size, err)
	}
}
