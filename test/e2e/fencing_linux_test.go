package e2e_test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// serve runs the server until the end of the test, and gives it the tables of the example.
func (d database) serve(t *testing.T, example string) {
	t.Helper()
	argv := d.Command()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = "/"
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		_ = cmd.Wait()
	})
	eventually(t, "PostgreSQL answers", func() error {
		_, err := d.SQL(t.Context(), "select 1")
		return err
	})
	text, err := os.ReadFile(filepath.Join(example, "postgres.sql"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.SQL(t.Context(), string(text)); err != nil {
		t.Fatal(err)
	}
}

// openSession returns a function that runs statements in one session, so that a transaction can stay open between its calls.
func (d database) openSession(t *testing.T) func(statements string) {
	t.Helper()
	argv := d.Client()
	psql := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	psql.Stderr = t.Output()
	input, inputErr := psql.StdinPipe()
	output, outputErr := psql.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, psql.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = psql.Wait() })
	lines := bufio.NewScanner(output)
	return func(statements string) {
		t.Helper()
		if _, err := fmt.Fprintf(input, "%s;\nselect 'done';\n", statements); err != nil {
			t.Fatal(err)
		}
		for lines.Scan() {
			if lines.Text() == "done" {
				return
			}
		}
		t.Fatalf("psql has exited during %q", statements)
	}
}

// TestFencingPostgres runs the example of examples/fencing, with real nodes and a real database: takeovers leave each
// message there once; then a newer term writes, from which the nodes hear that theirs is old, and go on with one above it.
func TestFencingPostgres(t *testing.T) {
	example, err := filepath.Abs(filepath.Join("..", "..", "examples", "fencing"))
	if err != nil {
		t.Fatal(err)
	}
	d := newDatabase(t)
	d.serve(t, example)
	text, err := os.ReadFile(filepath.Join(example, "postgres.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for key, value := range map[string]string{
		"IN": filepath.Join(dir, "in"), "PGSSLMODE": "disable",
		"PGHOST": "127.0.0.1", "PGPORT": strconv.Itoa(d.Port), "PGUSER": "test", "PGDATABASE": "postgres",
	} {
		t.Setenv(key, value)
	}
	c := newCluster(t, cluster.Options{Nodes: 2, Dir: dir, Adapter: string(text)})
	up(t, c)
	rows := func() string {
		t.Helper()
		result, err := d.SQL(t.Context(), "select count(*) || ' ' || count(distinct content) || ' ' || count(distinct term) from orders")
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	feed(t, c, "first", 40)
	eventually(t, "rows come in", func() error {
		if rows() == "0 0 0" {
			return fmt.Errorf("none so far")
		}
		return nil
	})
	master := settled(t, c)
	master.Kill()
	successor(t, c, master)
	feed(t, c, "second", 10)
	drained(t, c)
	if got := rows(); got != "50 50 2" {
		t.Errorf("rows, contents, terms: %s, want 50 50 2", got)
	}

	if _, err := d.SQL(t.Context(), "select understudy_enter('orders', '1000:elsewhere')"); err != nil {
		t.Fatal(err)
	}
	feed(t, c, "late", 5)
	drained(t, c)
	if got := rows(); got != "55 55 3" {
		t.Errorf("after a newer term has written: rows, contents, terms: %s, want 55 55 3", got)
	}
	if got, err := d.SQL(t.Context(), "select number > 1000 from understudy_fence where adapter = 'orders'"); err != nil || got != "t" {
		t.Errorf("the last rows are of a term above 1000: %s, %v", got, err)
	}
}

// TestFencingRule asks the function of the example itself.
func TestFencingRule(t *testing.T) {
	t.Parallel()
	example := filepath.Join("..", "..", "examples", "fencing")
	d := newDatabase(t)
	d.serve(t, example)
	enter := func(adapter, term string) error {
		_, err := d.SQL(t.Context(), fmt.Sprintf("select understudy_enter('%s', '%s')", adapter, term))
		return err
	}
	for _, step := range []struct {
		adapter, term, fenced string
	}{
		{"a", "7:a", ""}, {"a", "7:a", ""}, {"a", "7:b", ""}, {"a", "7:a", "term 7:b has written here, and this is term 7:a"}, {"a", "7:B", "7:b"},
		{"a", "10:a", ""}, {"a", "9:z", "10:a"}, {"b", "1:a", ""}, {"a", "", ""}, {"a", "10:a:b", ""}, {"a", "10:a", "10:a:b"}, {"a", "x", "bigint"},
	} {
		err := enter(step.adapter, step.term)
		if (err == nil) != (step.fenced == "") || err != nil && !strings.Contains(err.Error(), step.fenced) {
			t.Errorf("adapter %s, term %s: %v, want %q", step.adapter, step.term, err, step.fenced)
		}
	}
	// Many at a time: whoever gets in does so in the order of the terms, and the newest is what stays. The notes are
	// written in the same transaction, while the fence is held.
	if _, err := d.SQL(t.Context(), "create table notes (at serial, number bigint)"); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for i := range 24 {
		all.Go(func() {
			term := 100 + i/4
			_, err := d.SQL(t.Context(), fmt.Sprintf("begin; select understudy_enter('c', '%d:a'); insert into notes (number) values (%d); commit", term, term))
			if err != nil && !strings.Contains(err.Error(), "fenced off") {
				t.Error(err)
			}
		})
	}
	all.Wait()
	got, err := d.SQL(t.Context(), "select (select number from understudy_fence where adapter = 'c'), (select count(*) from notes), "+
		"(select count(*) from notes a join notes b on a.at < b.at and a.number > b.number)")
	if err != nil {
		t.Fatal(err)
	}
	if parts := strings.Split(got, "|"); len(parts) != 3 || parts[0] != "105" || parts[1] == "0" || parts[2] != "0" {
		t.Errorf("newest term, notes, notes out of order: %s, want 105|some|0", got)
	}
}

// TestFencingRuleAfterAWait has transactions of an old term wait while a newer one enters. All are fenced off, and none is in a deadlock.
func TestFencingRuleAfterAWait(t *testing.T) {
	t.Parallel()
	d := newDatabase(t)
	d.serve(t, filepath.Join("..", "..", "examples", "fencing"))
	run := d.openSession(t)
	enterOld := func() {
		_, err := d.SQL(t.Context(), "select understudy_enter('a', '1:a')")
		if err == nil || !strings.Contains(err.Error(), "fenced off: term 2:b has written here") {
			t.Errorf("the old term gets %v, want to be fenced off", err)
		}
	}
	run("select understudy_enter('a', '1:a')")
	run("begin; select understudy_enter('a', '2:b')")
	const waiting = 8
	var all sync.WaitGroup
	defer all.Wait()
	for range waiting {
		all.Go(enterOld)
	}
	eventually(t, "the old term waits", func() error {
		if got, err := d.SQL(t.Context(), "select count(*) from pg_locks where not granted"); got != strconv.Itoa(waiting) {
			return errors.Join(fmt.Errorf("%q transactions wait", got), err)
		}
		return nil
	})
	// The next transaction of the newer term stays open, so the old term must be refused without an exclusive lock.
	run("commit; begin; select understudy_enter('a', '2:b')")
	all.Wait()
	enterOld()
}
