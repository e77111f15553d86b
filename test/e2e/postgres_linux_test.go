package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// database is a PostgreSQL data folder that two nodes share, and its client.
type database struct{ *cluster.Postgres }

// newDatabase makes one, or skips the test.
func newDatabase(t testing.TB) database {
	t.Helper()
	binaries(t) // or skip
	p, err := cluster.NewPostgres(t.Context(), t.TempDir())
	if errors.Is(err, cluster.ErrNotInstalled) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return database{p}
}

// TestPostgres has two nodes take turns with one PostgreSQL data folder, while rows are inserted: the host is killed, and
// frozen. What was committed is there in the end, and the server has never found another one at work in its folder.
func TestPostgres(t *testing.T) {
	t.Parallel()
	d := newDatabase(t)
	var quoted []string
	for _, word := range d.Command() {
		quoted = append(quoted, "'"+word+"'")
	}
	c := newCluster(t, cluster.Options{Nodes: 2, Properties: map[string]string{
		"workload.command": strings.Join(quoted, " "), "workload.stop.signal": "SIGINT", "workload.stop.timeout": "2500ms",
		"workload.dir": "/",
	}})
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	leader(t, c)
	eventually(t, "the table is there", func() error {
		_, err := d.SQL(t.Context(), "create table if not exists work (id int primary key)")
		return err
	})

	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer cancel()
	var mu sync.Mutex
	committed := 0
	writing.Go(func() {
		for id := 1; ctx.Err() == nil; {
			// The one before may have been committed although its answer was lost.
			if _, err := d.SQL(ctx, fmt.Sprintf("insert into work values (%d) on conflict do nothing", id)); err == nil {
				mu.Lock()
				committed = id
				mu.Unlock()
				id++
			}
		}
	})
	written := func() int {
		mu.Lock()
		defer mu.Unlock()
		return committed
	}
	progress := func(what string) {
		t.Helper()
		from := written()
		eventually(t, what, func() error {
			if now := written(); now < from+5 {
				return fmt.Errorf("%d rows", now-from)
			}
			return nil
		})
	}
	progress("rows come in")

	for _, how := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGKILL} {
		master := leader(t, c)
		begun := time.Now()
		if how == syscall.SIGKILL {
			master.Kill()
		} else if err := master.Signal(how); err != nil {
			t.Fatal(err)
		}
		successor(t, c, master)
		progress("rows come in again")
		t.Logf("%s of %s: 5 rows with the next one after %s", how, master.ID, time.Since(begun).Round(time.Millisecond))
		if how == syscall.SIGKILL {
			if err := master.Start(); err != nil {
				t.Fatal(err)
			}
		} else if err := master.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
		leader(t, c)
		progress("rows go on coming in")
	}
	cancel()
	writing.Wait()

	want := written()
	have, err := d.SQL(t.Context(), fmt.Sprintf("select count(*) from work where id <= %d", want))
	if err != nil || have != strconv.Itoa(want) {
		t.Errorf("%s rows of %d that were committed, %v", have, want, err)
	}
	t.Logf("rows committed=%d found=%s", want, have)
	stop(t, c)
	for _, node := range c.Nodes {
		for _, line := range node.Log.Lines(0) {
			for _, sign := range []string{"already exists", "is still in use", "another postmaster", "another server"} {
				if strings.Contains(line.Raw, sign) {
					t.Errorf("%s: two at one time: %s", node.ID, line.Raw)
				}
			}
		}
	}
}
