package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// readOnly runs a command where nothing can be written but one folder, as in a container with a read-only root and a volume,
// and where TMPDIR is a folder of a few pages. Its arguments are the folder, TMPDIR, where to
// work, and the command.
const readOnly = `set -e
dir=$1 tmp=$2 node=$3
shift 3
mount --make-rprivate /
mount --bind "$dir" "$dir"
mount -t tmpfs -o size=16k,nr_inodes=20 tmpfs "$tmp"
mount -o remount,bind,ro /
cd "$node"
export TMPDIR=$tmp
for path in / /usr /tmp /var/tmp /home; do
  if [ -w "$path" ] && touch "$path/.written" 2>/dev/null; then echo "the root is not read-only: $path" >&2; exit 9; fi
done
exec "$@"
`

// A node works on a read-only root with a tmp of a few pages: all that it writes is below data.dir, but for the sockets of
// its plugins where the path of data.dir is too long for them, which are in TMPDIR then.
func TestReadOnlyRoot(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("mounts need root")
	}
	if output, err := exec.Command("unshare", "--mount", "mount", "--make-rprivate", "/").CombinedOutput(); err != nil {
		t.Skipf("there are no mount namespaces here: %v %s", err, output)
	}
	for name, folder := range map[string]func(t *testing.T) string{
		"short": shortDir,
		"long":  func(t *testing.T) string { return filepath.Join(t.TempDir(), "a-folder-with-a-name") },
	} {
		t.Run(name, func(t *testing.T) {
			dir, tmp := folder(t), t.TempDir()
			c := newCluster(t, cluster.Options{Nodes: 1, Dir: dir, Prefix: func(node string) []string {
				return []string{"unshare", "--mount", "sh", "-c", readOnly, "readonly", dir, tmp, filepath.Join(dir, node)}
			}})
			node := c.Nodes[0]
			if err := node.Start(); err != nil {
				t.Fatal(err)
			}
			settled(t, c)
			sockets, err := filepath.Glob(filepath.Join(node.Dir, "data", "sockets", "plugin-dir*"))
			if err != nil || (len(sockets) == 2) != (name == "short") {
				t.Errorf("below data.dir there are the sockets %q, %v", sockets, err)
			}
			want := feed(t, c, "file", 100)
			drained(t, c)
			stop(t, c)
			intact(t, c, want)
		})
	}
}
