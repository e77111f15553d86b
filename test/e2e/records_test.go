package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestRecordsAreCollectedOverATakeover kills the master in the middle of a CSV file. The collected files have each row once and in order.
// A second workflow then streams the archived original, which is larger than its max-size, to another folder.
func TestRecordsAreCollectedOverATakeover(t *testing.T) {
	t.Parallel()
	const rows = 1000
	dir := shortDir(t)
	c := newCluster(t, cluster.Options{Dir: dir, Nodes: 2, Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - workflows:
        - id: rows
          window: 32
          throttle: {count: 500, per: 1s, burst: 20}
          consumer: {fs: {directory: %[1]s/in, marker: .done, records: csv, archive: %[1]s/old, archive-folders: none}}
          services: [{mapping: 'root = this.id + ":" + this.text.length().string()'}]
          producer: {fs: {directory: %[1]s/lists, create: true, collect: {count: 70, every: 200ms, header: rows}}}
        - id: originals
          on-error: source
          consumer: {fs: {directory: %[1]s/old, create: true, stream: true, max-size: 100}}
          producer: {fs: {directory: %[1]s/moved, create: true, name: '${! @fs_name }'}}
`, filepath.ToSlash(dir))})
	var table, want strings.Builder
	table.WriteString("id;text\r\n")
	for i := range rows {
		fmt.Fprintf(&table, "%d;\"two\r\nlines\"\r\n", i)
		fmt.Fprintf(&want, "%d:10\n", i)
	}
	up(t, c)
	master := settled(t, c)
	for _, file := range [][2]string{{"a.csv", table.String()}, {"a.csv.done", ""}} {
		if err := c.Feed(file[0], []byte(file[1])); err != nil {
			t.Fatal(err)
		}
	}
	await := func(pattern string, count int) []string {
		for ctx := within(t); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if found, _ := filepath.Glob(filepath.Join(dir, pattern)); len(found) >= count {
				return found
			}
		}
		t.Fatalf("there are no %d files like %s", count, pattern)
		return nil
	}
	await("lists/[^.]*", 3)
	master.Kill()
	if moved, err := os.ReadFile(await("moved/a.csv", 1)[0]); err != nil || string(moved) != table.String() {
		t.Errorf("the original has %d bytes, want %d: %v", len(moved), table.Len(), err)
	}
	stop(t, c)

	var got strings.Builder
	for _, list := range await("lists/[^.]*", 1) { // their names are the ids of their first rows
		content, err := os.ReadFile(list)
		lines, hasHeader := strings.CutPrefix(string(content), "rows\n")
		if err != nil || !hasHeader {
			t.Errorf("%s has %q: %v", list, content, err)
		}
		got.WriteString(lines)
	}
	if got.String() != want.String() {
		t.Errorf("the files have:\n%s", got.String())
	}
}
