package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// newRedis makes a folder for a Redis server that two nodes share, or skips the test.
func newRedis(t *testing.T) *cluster.Redis {
	t.Helper()
	binaries(t) // or skip
	r, err := cluster.NewRedis(t.TempDir())
	if errors.Is(err, cluster.ErrNotInstalled) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestRedis has two nodes take turns with one Redis, given behind --, while a set grows: the host is killed, and frozen,
// and at last the server itself stands still, which its health check finds out. What was answered is there in the end, and
// never have two been at work.
func TestRedis(t *testing.T) {
	t.Parallel()
	r := newRedis(t)
	c := newCluster(t, cluster.Options{Nodes: 2, Properties: map[string]string{
		"workload.stop.timeout": "500ms", "workload.dir": r.Dir, "stop.timeout": "2s",
		"failover.check":    r.Ping(),
		"failover.check.on": "master", "failover.check.interval": "200ms", "failover.check.timeout": "1s", "failover.check.cooldown": "2s",
	}})
	start := func(node *cluster.Node) {
		t.Helper()
		if err := node.StartArgs(append([]string{"-Dnode.id=" + node.ID, "bootstrap.properties", "--"}, r.Command()...)...); err != nil {
			t.Fatal(err)
		}
	}
	for _, node := range c.Nodes {
		start(node)
	}
	leader(t, c)

	var answered atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	writing := make(chan struct{})
	defer func() { <-writing }()
	defer cancel()
	go func() {
		defer close(writing)
		for id := int64(1); ctx.Err() == nil; {
			// The one before may have been written although its answer was lost; a set has it once all the same.
			if text, err := r.Ask(ctx, "SADD", "work", strconv.FormatInt(id, 10)); err == nil && (text == "0" || text == "1") {
				answered.Store(id)
				id++
			}
		}
	}()
	progress := func(what string) {
		t.Helper()
		from := answered.Load()
		eventually(t, what, func() error {
			if now := answered.Load(); now < from+5 {
				return fmt.Errorf("%d", now-from)
			}
			return nil
		})
	}
	progress("the set grows")

	for _, how := range []string{"host killed", "host frozen", "server frozen"} {
		master := leader(t, c)
		begun := time.Now()
		switch how {
		case "host killed":
			master.Kill()
		case "host frozen":
			if err := master.Signal(syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
		default:
			eventually(t, "the server stands still", func() error {
				master = leader(t, c)
				status, err := master.Status(within(t))
				if err != nil {
					return err
				}
				pid := int(status.GetProgram().GetPid())
				if pid == 0 { // which would be this process
					return errors.New("it does not run")
				}
				return syscall.Kill(pid, syscall.SIGSTOP)
			})
		}
		successor(t, c, master)
		progress("the set grows again")
		t.Logf("%s on %s: 5 more after %s", how, master.ID, time.Since(begun).Round(time.Millisecond))
		switch how {
		case "host killed":
			start(master)
		case "host frozen":
			if err := master.Signal(syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
		}
		leader(t, c)
		progress("the set goes on growing")
	}
	cancel()
	<-writing

	want := answered.Load()
	for id := int64(1); id <= want; id += 500 {
		args := []string{"SMISMEMBER", "work"}
		for k := id; k < min(id+500, want+1); k++ {
			args = append(args, strconv.FormatInt(k, 10))
		}
		var text string
		eventually(t, "the server answers", func() (err error) {
			text, err = r.Ask(within(t), args...)
			return err
		})
		if strings.Contains(text, "0") {
			t.Errorf("of %d to %d some are missing", id, min(id+500, want+1)-1)
		}
	}
	t.Logf("answered=%d", want)
	stop(t, c)
	for _, node := range c.Nodes {
		for _, line := range node.Log.Lines(0) {
			for _, sign := range []string{"Address already in use", "Bad file format", "Unexpected end of file", "could not create server"} {
				if strings.Contains(strings.ToLower(line.Raw), strings.ToLower(sign)) {
					t.Errorf("%s: two at one time, or a spoilt file: %s", node.ID, line.Raw)
				}
			}
		}
	}
	if files, err := filepath.Glob(filepath.Join(r.Dir, "appendonlydir", "*.aof")); err != nil || len(files) == 0 {
		t.Errorf("nothing was written to %s: %v", r.Dir, err)
	}
}
