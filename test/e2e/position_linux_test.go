package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// warmCopy is a server with a copy of some orders.
type warmCopy struct {
	// flags make it the warm program of a node.
	flags []string
	port  int
	// follow makes it replicate from a port of this machine. It fails while the server still receives from another one.
	follow func(port int) error
	book   func() error
	count  func() (string, error)
}

func quotedCommand(command []string, more ...string) string {
	return `"` + strings.Join(append(command, more...), `" "`) + `"`
}

func failOrSkip(t *testing.T, err error) {
	t.Helper()
	if errors.Is(err, cluster.ErrNotInstalled) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestFreshestRedisIsPromoted(t *testing.T) {
	t.Parallel()
	binaries(t)
	var copies []warmCopy
	for range 3 {
		r, err := cluster.NewRedis(t.TempDir())
		failOrSkip(t, err)
		client, passive := strings.TrimSuffix(r.Ping(), "ping")+"-e ", "replicaof 127.0.0.1 "+strconv.Itoa(r.Port)
		do := func(args ...string) error { _, err := r.Ask(t.Context(), args...); return err }
		copies = append(copies, warmCopy{
			port: r.Port,
			flags: []string{
				"-Dworkload.command=" + quotedCommand(r.Command(), "--repl-diskless-sync-delay", "0") + " --" + passive, "-Dworkload.ready=" + client + "ping",
				"-Dworkload.promote=" + client + "replicaof no one", "-Dworkload.demote=" + client + passive, "-Dworkload.position=" + client + "llen orders",
			},
			follow: func(port int) error { return do("replicaof", "127.0.0.1", strconv.Itoa(port)) },
			book: func() error { // After the short timeout of Ask, the order may have been booked nevertheless.
				return exec.CommandContext(within(t), "sh", "-c", "exec "+client+"rpush orders paid").Run()
			},
			count: func() (string, error) { return r.Ask(t.Context(), "llen", "orders") },
		})
	}
	promotesFreshest(t, copies)
}

// walPosition is the query of docs/start/program.md.
const walPosition = "select case when pg_is_in_recovery() then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) " +
	"else pg_current_wal_flush_lsn() end - '0/0'"

func TestFreshestPostgresIsPromoted(t *testing.T) {
	t.Parallel()
	origin := newDatabase(t)
	var copies []warmCopy
	for range 3 {
		p, err := origin.Clone(t.Context())
		failOrSkip(t, err)
		do := func(text string) error { _, err := p.SQL(t.Context(), text); return err }
		passive := []string{"sh", "-c", "touch " + p.Dir + "/standby.signal && exec " + strings.Join(p.Command(), " ")}
		copies = append(copies, warmCopy{
			port: p.Port,
			flags: []string{
				"-Dworkload.command=" + quotedCommand(passive), "-Dworkload.dir=/", "-Dworkload.ready=" + quotedCommand(p.Client(), "-c", "select"),
				"-Dworkload.promote=" + quotedCommand(p.Client(), "-c", "select pg_promote()"), "-Dworkload.position=" + quotedCommand(p.Client(), "-c", walPosition),
				"-Dworkload.demote=SIGINT", "-Dworkload.stop.signal=SIGINT",
			},
			follow: func(port int) error {
				return errors.Join(do(fmt.Sprintf("alter system set primary_conninfo = 'host=127.0.0.1 user=test port=%d'", port)), do("select pg_reload_conf()"),
					do(fmt.Sprintf("do $$ begin assert not exists (select from pg_stat_wal_receiver where sender_port <> %d); end $$", port)))
			},
			book:  func() error { return do("create table if not exists orders (); insert into orders default values") },
			count: func() (string, error) { return p.SQL(t.Context(), "select count(*) from orders") },
		})
	}
	promotesFreshest(t, copies)
}

// promotesFreshest lets the standby that the election prefers fall behind, and crashes the master. Then it restarts the cluster without
// the freshest copy.
func promotesFreshest(t *testing.T, servers []warmCopy) {
	c := newCluster(t, cluster.Options{Nodes: 3, Properties: map[string]string{"failover.members": "3", "failover.check.timeout": "10s"}})
	copies := map[*cluster.Node]warmCopy{}
	start := func(node *cluster.Node) { failOrSkip(t, node.Start(copies[node].flags...)) }
	for i, node := range c.Nodes {
		copies[node] = servers[i]
		start(node)
	}
	has := func(node *cluster.Node, want string) {
		t.Helper()
		eventually(t, node.ID+" has "+want+" orders", func() error {
			if got, err := copies[node].count(); got != want {
				return errors.Join(err, errors.New(got))
			}
			return nil
		})
	}
	first := promotedNode(t, c)
	var fresh, stale *cluster.Node
	for _, node := range c.Nodes {
		if node != first {
			fresh, stale = stale, node
			eventually(t, "it replicates", func() error { return copies[node].follow(copies[first].port) })
			awaitSaved(t, node, "that it is a replica", func(p savedPosition) bool { return p.On == p.Latest.ID })
		}
	}
	eventually(t, "an order is booked", copies[first].book)
	has(stale, "1")
	eventually(t, "its replication has ended", func() error { return copies[stale].follow(copies[stale].port) })
	has(fresh, "1")
	failOrSkip(t, copies[first].book())
	has(fresh, "2")
	has(stale, "1")

	before := promotedCopies(c)
	first.Kill()
	if next := promotedNode(t, c); next != fresh {
		t.Fatalf("%s was promoted, and %s has more", next.ID, fresh.ID)
	}
	eventually(t, "the new master books an order", copies[fresh].book)
	awaitSaved(t, stale, "a position of the new master", func(p savedPosition) bool { return p.Latest.Parent != 0 && p.Latest.End != p.Latest.Base })

	if moves := promotedCopies(c) - before; moves != 1 {
		t.Errorf("%d copies were promoted after the crash, want 1", moves)
	}

	stale.Kill()
	fresh.Kill()
	start(first)
	start(stale)
	for _, node := range []*cluster.Node{first, stale} {
		eventually(t, node.ID+" waits for an operator", func() error {
			status, err := node.Status(t.Context())
			if err == nil && !strings.Contains(status.GetElection().GetObstacle(), "start a node with a fresher copy") {
				err = errors.New(status.GetReason())
			}
			return err
		})
	}
	start(fresh)
	if next := promotedNode(t, c); next != fresh {
		t.Fatalf("%s was promoted after the restart, and %s has more", next.ID, fresh.ID)
	}
	has(fresh, "3")

	refuses(t, stale, fresh.ID, "accept-loss")
	fresh.Kill()
	eventually(t, "the loss is accepted for the freshest copy that is left", func() error {
		_, err := first.Command(t.Context(), "accept-loss")
		return err
	})
	has(promotedNode(t, c), "2")
}

// promotedCopies counts the terms in which a program was promoted. A node that resigns in favour of a fresher copy reports no promotion.
func promotedCopies(c *cluster.Cluster) (count int) {
	for _, node := range c.Nodes {
		for _, line := range node.Log.Lines(0) {
			if line.Msg == "takeover report" && strings.Contains(line.Raw, `"what":"promotion"`) {
				count++
			}
		}
	}
	return count
}

// promotedNode waits for a master whose program is promoted. One that is only elected may still resign in favour of a fresher copy.
func promotedNode(t *testing.T, c *cluster.Cluster) (master *cluster.Node) {
	t.Helper()
	eventually(t, "a program is promoted", func() error {
		master = leader(t, c)
		status, err := master.Status(t.Context())
		if err == nil && status.GetPhase() != "running" {
			err = fmt.Errorf("%s is %s", master.ID, status.GetPhase())
		}
		return err
	})
	return master
}

// savedPosition is a node's file program.position.
type savedPosition struct {
	On     uint64
	Latest struct{ ID, Parent, Base, End uint64 }
}

func awaitSaved(t *testing.T, node *cluster.Node, what string, holds func(savedPosition) bool) {
	t.Helper()
	eventually(t, node.ID+" has saved "+what, func() error {
		var saved savedPosition
		text, err := os.ReadFile(filepath.Join(node.Dir, "data", "program.position"))
		if err = errors.Join(err, json.Unmarshal(text, &saved)); err == nil && !holds(saved) {
			err = errors.New(string(text))
		}
		return err
	})
}
