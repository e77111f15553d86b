package simulation_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// TestSimulationWithOutages runs workflows whose stores are full at the start, or whose nodes both lose power, and with it the mirror.
func TestSimulationWithOutages(t *testing.T) { runSchedules(t, newOutagePlan) }

// More mutations.
const (
	// wholeWhenFull: while the store is full, a refused part fails its whole message.
	wholeWhenFull = "whole message when the store is full"
	// noTransfer: a standby does not give the master the failed messages that only its disk has.
	noTransfer = "no transfer of stranded messages"
)

func TestMutationsWithOutages(t *testing.T) {
	findMutations(t, newOutagePlan, map[string]string{wholeWhenFull: "full store:", noTransfer: "loss:"})
}

// newOutagePlan returns the plan of a seed with a full store, a blackout, or both.
func newOutagePlan(seed uint64) *plan {
	p, r := newPlan(seed), rand.New(rand.NewPCG(seed, 3))
	outages := 1 + r.IntN(3)
	if outages&1 != 0 {
		p.fullFor = 20 * time.Second
	}
	if outages&2 != 0 {
		p.blackout = 1 + r.IntN(3)
	}
	return p
}

// format is Run.Format. With the format of version 0.1.0 the engine does not split off a failed part.
func (w *world) format() ports.FormatVersion {
	if w.mutation != wholeWhenFull {
		return component.FormatNewest
	}
	defer w.lock()()
	if w.isFull() {
		return component.FormatInitial
	}
	return component.FormatNewest
}

// cutPower restarts both nodes with empty mirrors, and the standby is up first. Only the stores survive that, so it does nothing unless
// each message is finished or stored.
func (w *world) cutPower(t *testing.T, cfg *spec.Config) {
	t.Helper()
	m := w.master
	flights := m.adapter.Flights()
	unlock := w.lock()
	if m.dead || !w.isAtRest(flights) {
		unlock()
		return
	}
	w.logf(m, "BLACKOUT")
	m.dead = true
	m.cancel()
	// The standby has been comparing its store with the mirror.
	maps.DeleteFunc(w.standbyStore(), func(id string, _ ports.Failed) bool { return flights[id].Activity != adapter.ActivityFailed })
	w.mirror = mirror{lost: w.mirror.log}
	unlock()
	w.operators.Go(func() { w.retire(m) })
	w.promote(t, cfg)
}

// isAtRest reports whether all messages are acknowledged, and the master's store has each unfinished one.
func (w *world) isAtRest(flights map[string]adapter.Flight) bool {
	for id, flight := range flights {
		if _, stored := w.stores[w.master.term.Number%2][id]; !stored || flight.Activity != adapter.ActivityFailed {
			return false
		}
	}
	return !slices.ContainsFunc(w.messages, func(p part) bool { return !w.acknowledged[p.Name] })
}

func (w *world) standbyStore() map[string]ports.Failed { return w.stores[(w.master.term.Number+1)%2] }

// transferStranded gives a new master the messages that only the standby's store has since a blackout. It is the model of OfferFailed in
// package control and of AdoptFailed in package host.
func (w *world) transferStranded(m *master) {
	unlock := w.lock()
	stranded := len(w.mirror.lost) > 0 && w.mutation != noTransfer
	offers := maps.Clone(w.standbyStore())
	unlock()
	if !stranded {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(offers)) {
		_, inFlight := m.adapter.Flight(id)
		if _, err := m.adapter.FailedMessage(m.ctx, id); inFlight || err == nil {
			continue
		}
		f := offers[id]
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
