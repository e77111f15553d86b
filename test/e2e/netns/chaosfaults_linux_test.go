package netns_test

import (
	"os"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// blow is a fault that TestChaos draws.
type blow struct {
	name string
	// strike makes it happen to the master or to a standby, and returns how it ends; nil if it ends by itself.
	strike func(master, standby *cluster.Node) (undo func())
	// led: it lasts until another node leads; else for a drawn time.
	led bool
	// apart: without a quorum both sides may have a master.
	apart bool
	// moves is how many promotions it must cause; nil if that depends on the moment.
	moves *int
}

// blows are those that -chaos.faults selects and that this cluster can have, once each.
func (c *chaos) blows() []blow {
	selected, err := regexp.Compile(*chaosFaults)
	if err != nil {
		c.t.Fatalf("-chaos.faults: %v", err)
	}
	all := c.commonBlows()
	if c.members > 0 && !testing.Short() {
		all = append(all, c.sickBlows()...)
	}
	if len(c.powered) > 0 {
		all = append(all, blow{name: powerLoss, strike: c.cutsPower})
	}
	if all = slices.DeleteFunc(all, func(b blow) bool { return !selected.MatchString(b.name) }); len(all) == 0 {
		c.t.Fatalf("-chaos.faults: %q matches no fault of this cluster", *chaosFaults)
	}
	return all
}

func (c *chaos) commonBlows() []blow {
	return []blow{
		{name: "SIGKILL host of the master", strike: onMaster(c.kills), led: true},
		{name: "SIGKILL host of a standby", strike: onStandby(c.kills)},
		{name: "SIGKILL cachesync of the master", strike: onMaster(c.signals("cachesync", syscall.SIGKILL))},
		{name: "SIGKILL cachesync of a standby", strike: onStandby(c.signals("cachesync", syscall.SIGKILL))},
		{name: "SIGKILL failover of the master", strike: onMaster(c.signals("failover", syscall.SIGKILL))},
		{name: "SIGKILL failover of a standby", strike: onStandby(c.signals("failover", syscall.SIGKILL))},
		{name: "SIGSTOP host of the master until another leads", strike: onMaster(c.freezes), led: true},
		{name: "SIGSTOP host of the master", strike: onMaster(c.freezes)},
		{name: "SIGSTOP host of a standby", strike: onStandby(c.freezes)},
		{name: "SIGSTOP cachesync of the master", strike: onMaster(c.signals("cachesync", syscall.SIGSTOP))},
		{name: "SIGSTOP cachesync of a standby", strike: onStandby(c.signals("cachesync", syscall.SIGSTOP))},
		{name: "SIGSTOP failover of the master", strike: onMaster(c.signals("failover", syscall.SIGSTOP))},
		{name: "SIGSTOP failover of a standby", strike: onStandby(c.signals("failover", syscall.SIGSTOP))},
		{name: "partition M / SS", strike: onMaster(c.cuts), led: true, apart: true},
		{name: "partition MS / S", strike: onStandby(c.cuts), apart: true},
		{name: "link of the master down", strike: onMaster(c.unplugs), led: true, apart: true},
		{name: "link of a standby down", strike: onStandby(c.unplugs), apart: true},
		{name: "master sends nothing", strike: onMaster(c.mutes), led: true, apart: true},
		{name: "master hears nothing", strike: onMaster(c.deafens), apart: true},
		{name: "data disk of the master full", strike: onMaster(c.fills)},
		{name: "data disk of a standby full", strike: onStandby(c.fills)},
		{name: "output disks full", strike: c.fillsOuts},
		{name: "clean restart of the master", strike: onMaster(c.terminates), led: true},
		{name: "clean restart of a standby", strike: onStandby(c.terminates)},
		{name: "handover", strike: onMaster(c.handsOver)},
	}
}

func onMaster(do func(*cluster.Node) func()) func(master, standby *cluster.Node) func() {
	return func(master, _ *cluster.Node) func() { return do(master) }
}

func onStandby(do func(*cluster.Node) func()) func(master, standby *cluster.Node) func() {
	return func(_, standby *cluster.Node) func() { return do(standby) }
}

func (c *chaos) kills(node *cluster.Node) func() {
	c.replaced[node.ID] = true
	node.Kill()
	return func() { c.start(node) }
}

// signals sends a signal to a plugin. What it has stopped goes on afterwards, unless its host has ended it.
func (c *chaos) signals(plugin string, signal os.Signal) func(*cluster.Node) func() {
	return func(node *cluster.Node) func() {
		process, err := os.FindProcess(c.pluginOf(node, plugin))
		if err == nil {
			err = process.Signal(signal)
		}
		if err != nil {
			c.t.Fatalf("%v to %s of %s: %v", signal, plugin, node.ID, err)
		}
		return func() {
			if signal == syscall.SIGSTOP {
				_ = process.Signal(syscall.SIGCONT)
			}
			_ = process.Release()
		}
	}
}

func (c *chaos) freezes(node *cluster.Node) func() {
	c.signal(node, syscall.SIGSTOP)
	return func() { c.signal(node, syscall.SIGCONT) }
}

func (c *chaos) cuts(node *cluster.Node) func() {
	c.net.cut(node.ID)
	return func() { c.net.mend(node.ID) }
}

func (c *chaos) unplugs(node *cluster.Node) func() {
	c.net.plug(node.ID, "down")
	return func() { c.net.plug(node.ID, "up") }
}

func (c *chaos) mutes(node *cluster.Node) func() {
	c.net.mute(node.ID)
	return c.net.clear
}

func (c *chaos) deafens(node *cluster.Node) func() {
	c.net.deafen(node.ID)
	return c.net.clear
}

// fills fills a node's data.dir. A mirror on that disk has made room for its log beforehand: the fault begins when it
// notices that there is no more.
func (c *chaos) fills(node *cluster.Node) func() {
	c.data[node.ID].fill()
	if c.store == "disk" {
		c.eventually("the mirror of "+node.ID+" has no room", func() error { return c.roomless(node, c.data[node.ID]) })
	}
	return c.data[node.ID].widen
}

func (c *chaos) fillsOuts(_, _ *cluster.Node) func() {
	for _, d := range c.outs {
		d.fill()
	}
	return func() {
		for _, d := range c.outs {
			d.widen()
		}
	}
}

// terminates is a clean stop, and a start later.
func (c *chaos) terminates(node *cluster.Node) func() {
	c.replaced[node.ID] = true
	if err := node.Terminate(); err != nil {
		c.t.Fatal(err)
	}
	code, err := node.Wait(c.within())
	if err != nil || code != 0 {
		c.t.Errorf("%s: exit code %d after SIGTERM, want 0: %v", node.ID, code, err)
	}
	return func() { c.start(node) }
}

func (c *chaos) handsOver(master *cluster.Node) func() {
	c.eventually(master.ID+" hands over", func() error {
		_, err := master.Command(c.t.Context(), "handover")
		for _, node := range c.others(master) {
			// Also if nobody has told the command.
			if s := c.gates.status(node.ID); s != nil && cluster.Leads(s) {
				return nil
			}
		}
		return err
	})
	return nil
}
