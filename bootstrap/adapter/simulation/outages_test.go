package simulation_test

import (
	"maps"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// cutPower restarts both nodes with empty mirrors, and the standby is up first. Only the stores survive that, so it does nothing unless
// each message is finished or stored.
func (o operator) cutPower() {
	m := o.master
	flights := o.flights(m)
	unlock := o.lock()
	atRest := !m.isDead() && o.source.isEmpty(o.plan)
	for id, flight := range flights {
		_, stored := m.disk().Folder(id)
		atRest = atRest && stored && flight.Activity == adapter.ActivityFailed
	}
	if !atRest {
		unlock()
		return
	}
	o.logf("BLACKOUT")
	standby := o.disks[(m.term.Number+1)%2] // it has been comparing its store with the mirror
	for _, f := range standby.all(o.world) {
		if flights[f.MessageID].Activity != adapter.ActivityFailed {
			o.must(standby.Remove(m.ctx, f.MessageID))
		}
	}
	for id := range flights {
		o.note(forgotten, id)
	}
	m.cancel()
	o.mirror = mirror{lost: o.mirror.whole()}
	unlock()
	o.act("crash")
}

// backup is the state of the master at one moment.
type backup struct {
	mirror       mirror
	files        []storedFile
	acknowledged map[string]bool
}

// takeBackup marks the messages in flight, as package backup does when it loads them.
func (o operator) takeBackup() {
	defer o.lock()()
	b := &backup{mirror: mirror{table: ledger.New(limits)}, acknowledged: maps.Clone(o.source.acknowledged)}
	for _, e := range o.mirror.log {
		b.mirror.append(e.Position.Term, e.Op)
	}
	for _, e := range o.mirror.table.Entries() {
		if !ports.IsMark(e.MessageID) {
			b.mirror.append(o.master.term, cluster.Op{Kind: cluster.OpProducing, MessageID: e.MessageID, Time: e.Changed})
		}
		if e.State == cluster.EntryHeld {
			b.mirror.append(o.master.term, cluster.Op{Kind: cluster.OpHeld, MessageID: e.MessageID, Reason: e.Reason, Time: e.Changed})
		}
	}
	maps.DeleteFunc(b.acknowledged, func(id string, _ bool) bool { return !b.mirror.knows(id) })
	o.must(o.master.disk().Export(func(path string, content []byte, modified time.Time) error {
		b.files = append(b.files, storedFile{path, content, modified})
		return nil
	}))
	b.mirror.committed, o.backup = len(b.mirror.log), b
}

// restore replaces all nodes. The source is asked for everything since the backup.
func (o operator) restore() {
	b := o.backup
	if b == nil {
		return
	}
	unlock := o.lock()
	for _, m := range append(o.workers, o.master) {
		m.cancel()
	}
	for _, p := range o.Messages {
		o.note(forgotten, p.Name)
	}
	b.mirror.lost = o.mirror.whole()
	o.mirror, o.source.acknowledged, o.repeatsUntil, o.backup = b.mirror, b.acknowledged, time.Now().Add(time.Hour), nil
	o.disks = [2]*disk{newDisk(o.world, b.files), newDisk(o.world, b.files)}
	unlock()
	o.act("crash")
}

// adoptStranded gives a new master the messages that only the standby's store has. It is the model of OfferFailed in package control and
// of AdoptFailed in package host.
func (m *master) adoptStranded(standby *disk) {
	m.world.turn("OFFER")()
	for _, f := range standby.all(m.world) {
		_, inFlight := m.adapter.Flight(f.MessageID)
		if _, err := m.adapter.FailedMessage(m.ctx, f.MessageID); inFlight || err == nil {
			continue
		}
		f.PossibleDuplicate = true
		if entry := flow.RecordOf(&f).Entry; m.addHeld(entry) {
			_ = m.adapter.TakeUp(m.ctx, []ports.Entry{entry}) // after a crash the next master gets the entry from the mirror
		}
	}
}

// addHeld commits a held entry, unless the mirror has the message or records it as done.
func (m *master) addHeld(e ports.Entry) (added bool) {
	unlock := m.world.lock()
	_, inFlight := m.world.mirror.table.Entry(e.MessageID)
	if unlock(); inFlight {
		return false
	}
	mark := flow.InsertionMark(&e)
	m.send(ports.Received(mark))
	received := m.send(ports.Received(e))
	m.send(cluster.Op{Kind: cluster.OpProducing, MessageID: e.MessageID})
	if e.Step != "" {
		m.send(cluster.Op{Kind: cluster.OpStepped, MessageID: e.MessageID, Step: e.Step})
	}
	m.send(cluster.Op{Kind: cluster.OpHeld, MessageID: e.MessageID, Reason: e.Reason})
	unmarked := m.Release(m.ctx, mark.MessageID)
	done, err := received(m.ctx)
	return !done && err == nil && unmarked == nil
}
