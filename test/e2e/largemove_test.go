package e2e_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestLargeFileIsMovedByDefault moves a file that is larger than the mirror allows. Its name is taken at first. The store of failed messages
// cannot get its content, so the file has to stay in its folder, and to be tried again.
func TestLargeFileIsMovedByDefault(t *testing.T) {
	t.Parallel()
	const size = 65 << 20
	dir := shortDir(t)
	c := newCluster(t, cluster.Options{Dir: dir, Nodes: 2, Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - workflows:
        - consumer: {fs: {directory: %[1]s/in}}
          producer: {fs: {directory: %[1]s/moved, name: '${! @fs_name }', fsync: false}}
`, filepath.ToSlash(dir))})
	export, target := filepath.Join(dir, "export"), filepath.Join(dir, "moved", "export")
	err := errors.Join(os.Mkdir(filepath.Dir(target), 0o700), os.WriteFile(target, nil, 0o600), os.WriteFile(export, nil, 0o600), os.Truncate(export, size))
	if err != nil {
		t.Fatal(err)
	}
	up(t, c)
	master := settled(t, c)
	if err := os.Rename(export, filepath.Join(c.In, "export")); err != nil {
		t.Fatal(err)
	}
	if _, err := master.Log.Await(within(t), 0, "returned to its source"); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(target); err != nil {
		t.Fatal(err)
	}
	for ctx := within(t); ; time.Sleep(10 * time.Millisecond) {
		info, err := os.Stat(target)
		if waiting, _ := c.Waiting(); err == nil && info.Size() == size && waiting == 0 {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("the file has not been moved: %v", err)
		}
	}
	stop(t, c)
}
