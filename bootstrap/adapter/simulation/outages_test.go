package simulation_test

import (
	"maps"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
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
	for id := range flights {
		o.note(forgotten, id)
	}
	m.cancel()
	o.mirror = mirror{lost: o.mirror.whole()}
	unlock()
	o.act("crash")
	time.Sleep(3 * time.Second) // the other node offers its folders
	defer o.turn("REJOINED")()
	for id, at := range o.corrected {
		if !o.master.isDead() && !o.since(at.incident, id, restored) { // from now on the blackout excuses no lost correction
			o.corrected[id] = moment{time.Now(), o.now()}
		}
	}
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
		if !ports.IsMemo(e.MessageID) {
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
		o.note(restored, p.Name)
	}
	b.mirror.lost = o.mirror.whole()
	o.mirror, o.source.acknowledged, o.repeatsUntil, o.backup = b.mirror, b.acknowledged, time.Now().Add(time.Hour), nil
	o.disks = [2]*disk{newDisk(o.world, b.files), newDisk(o.world, b.files)}
	unlock()
	o.act("crash")
}
