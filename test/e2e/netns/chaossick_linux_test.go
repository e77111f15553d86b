package netns_test

import (
	"errors"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// sickBlows are the faults of machines that keep sending heartbeats. Each has an exact number of role changes. Two need FUSE and strace.
func (c *chaos) sickBlows() []blow {
	all := []blow{
		{name: "sick: master cut from the receiver", strike: c.sickens(c.blocksSink), led: true, moves: new(1)},
		{name: "sick: data disk of the master stays full", strike: c.sickens(c.fills), led: true, moves: new(1)},
		{name: "sick: receiver down for all", strike: c.blocksAllSinks, moves: new(0)},
	}
	if _, err := os.Stat("/dev/fuse"); err == nil {
		all = append(all, blow{name: "sick: input folder of the master hangs", strike: c.sickens(c.hangsFolder), led: true, moves: new(1)})
	}
	if _, err := exec.LookPath("strace"); err == nil {
		all = append(all, blow{name: "sick: disk of a standby is slow", strike: c.slowsMirror, moves: new(0)})
	}
	return all
}

// sickens strikes the master, and restarts it after the repair. Otherwise the damping would soon leave no node to move to.
func (c *chaos) sickens(strike func(*cluster.Node) func()) func(master, standby *cluster.Node) func() {
	return func(master, _ *cluster.Node) func() {
		repair := strike(master)
		return func() {
			repair()
			c.kills(master)()
		}
	}
}

func (c *chaos) blocksSink(node *cluster.Node) func() {
	nft := func(script string) { c.net.must("netns", "exec", c.net.space(node.ID), "nft", script) }
	nft("table inet sick {\n chain out {\n type filter hook output priority 0\n tcp dport 9000 reject with tcp reset\n }\n}")
	return func() { nft("delete table inet sick") }
}

func (c *chaos) blocksAllSinks(master, _ *cluster.Node) func() {
	for _, node := range append(c.others(master), master) {
		defer c.blocksSink(node)()
	}
	<-time.After(20 * time.Second) // the time in which the role would move
	return nil
}

func (c *chaos) hangsFolder(node *cluster.Node) func() { return c.hang(node, c.sunk) }

// hang mounts a FUSE file system that never answers, in the mount namespace that ip netns exec has made for the node.
func (s *stage) hang(node *cluster.Node, folder string) (repair func()) {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	repair = func() { _ = device.Close() }
	s.t.Cleanup(repair)
	mount := exec.CommandContext(s.within(), "nsenter", "-m", "-t", strconv.Itoa(node.PID()),
		"mount", "-inc", "-t", "fuse", "-o", "fd=3,rootmode=40000,user_id=0,group_id=0", "hung", folder)
	mount.ExtraFiles = []*os.File{device}
	if out, err := mount.CombinedOutput(); err != nil {
		s.t.Fatalf("mount: %v: %s", err, out)
	}
	return repair
}

// slowsMirror delays each sync of a standby's mirror, by less than the lag timeout, until the master continues without it.
func (c *chaos) slowsMirror(master, standby *cluster.Node) func() {
	strace := exec.CommandContext(c.t.Context(), "strace", "-f", "-p", strconv.Itoa(c.pluginOf(standby, "cachesync")),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=600000")
	if err := strace.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.eventually(standby.ID+" leaves the in-sync set", func() error {
		if c.gates.status(master.ID).GetMirror().GetState().GetInSyncStandbys() != 1 {
			return errors.New("commits still wait for it")
		}
		return nil
	})
	return func() {
		_ = strace.Process.Signal(os.Interrupt)
		_ = strace.Wait()
	}
}
