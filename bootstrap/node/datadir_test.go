package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNodeIDIsDrawnOnce(t *testing.T) {
	dir, err := openDataDir(filepath.Join(t.TempDir(), "data"))
	if err != nil {
		t.Fatal(err)
	}
	id, err := dir.nodeID("")
	if err != nil || id == "" {
		t.Fatalf("%q, %v", id, err)
	}
	if again, err := dir.nodeID(""); err != nil || again != id {
		t.Errorf("%q, then %q, %v", id, again, err)
	}
	if given, err := dir.nodeID("orders-1"); err != nil || given != "orders-1" {
		t.Errorf("%q, %v", given, err)
	}
	if err := os.WriteFile(filepath.Join(dir.path, "node-id"), []byte("a b"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.nodeID(""); err == nil || !strings.Contains(err.Error(), "is not a valid node id") {
		t.Error(err)
	}
	if err := dir.Close(); err != nil {
		t.Error(err)
	}
}
