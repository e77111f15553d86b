package simulation_test

import (
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// checker has the invariants. Unless a method takes the world's lock, its caller has it.
type checker struct{ *world }

// checkEnd looks at a world that has settled.
func (c checker) checkEnd() {
	for _, m := range append(c.workers, c.master) {
		flights, status := operator(c).flights(m), m.adapter.Status().Workflows[0]
		if len(flights) > 0 {
			c.violate("progress: %s still has %v", m.term, flights)
		} else if status.Account.InFlight+status.InFlight+status.Held+status.Stored != 0 {
			c.violate("account: %s has nothing in flight, and the account %+v", m.term, status.Account)
		} else if unfinished := m.adapter.Tally("w").Unfinished; unfinished != (stats.Outcomes{}) {
			c.violate("numbers: %s has nothing in flight, and counts %+v", m.term, unfinished)
		}
	}
	defer c.lock()()
	for _, e := range c.mirror.table.Entries() {
		catchUp := e.MessageID == ports.MemoryPrefix+"restore" && !c.repeatsUntil.IsZero() // it shows later masters how far a restore has caught up
		transient := e.MessageID == cluster.TransientMemo+"w" && c.Source == socket
		if !catchUp && !transient {
			c.violate("progress: the mirror still has %s", e.MessageID)
		}
	}
	for _, f := range append(c.disks[0].all(c.world), c.disks[1].all(c.world)...) {
		c.violate("progress: the store still has %s", f.MessageID)
	}
	for _, order := range names(c.Messages...) {
		c.checkLoss(order)
	}
	if c.Keys != nil {
		c.checkKeys()
	} else if c.number("pool") <= 1 && c.Source != broker {
		c.checkOrder()
	}
}

// checkLoss checks that an order has reached a filter, the on-error, or the receivers that one of the deployed releases requires.
func (c checker) checkLoss(order string) {
	reached := func(step string) bool {
		return slices.ContainsFunc(c.writes, func(w *write) bool { return w.kept && w.order == order && w.step == step })
	}
	routed := func(release int) bool {
		root := c.Releases[release].Producer
		return root != nil && root.isServed(reached)
	}
	id := messageOf(order)
	switch {
	case c.filtered[order], reached("producer"), reached(onError), slices.ContainsFunc(c.deployments, routed):
	case c.excuses(lostByDrop, slices.ContainsFunc(c.drops, func(d *drop) bool { return c.hasDropped(d, order) })):
	case c.excuses(lostBySocket, c.since(0, order, unmirrored)):
	case c.excuses(lostByRefusal, c.mirror.hasFinished(id, c.refusals[id]...)):
	default:
		c.violate("loss: %s has not arrived", order)
	}
}

// hasDropped reports whether a drop has taken effect, and its message contained an order.
func (c checker) hasDropped(d *drop, order string) bool {
	contains := func(id string) bool {
		return id == messageOf(order) || slices.ContainsFunc(c.mirror.whole(), func(e ledger.LogEntry) bool {
			return e.Op.MessageID == id && slices.Contains(names(partsIn(e.Op.Payload)...), order)
		})
	}
	return (d.confirmed || !d.refused && c.mirror.hasFinished(d.id, d.term)) && contains(d.id) && !slices.ContainsFunc(d.spared, contains)
}

// checkOrder checks that no message has been overtaken.
func (c checker) checkOrder() {
	arrived, latest := map[string]bool{}, ""
	for _, w := range c.writes {
		id := messageOf(w.order)
		if w.isService || arrived[id] {
			continue
		}
		switch arrived[id] = true; {
		case w.step == onError:
		case id > latest:
			latest = id
		case c.excuses(orderByFailure, c.since(0, id, failed)):
		case c.excuses(orderByHold, c.since(0, id, held)):
		case c.excuses(orderByReturn, c.since(0, id, returned) && c.startsOver()):
		case c.excuses(orderByReturn, c.since(0, id, returned) && c.since(0, latest, held) && c.since(0, latest, retried)): // a release skips the source
		case c.excuses(noRecord, c.since(0, id, forgotten)):
		default:
			c.violate("order: %s has overtaken %s", latest, id)
		}
	}
}

// checkFailure is called when a message is about to be stored.
func (c checker) checkFailure(f *ports.Failed) {
	bad := strings.Contains(f.Error, errBad.Error())
	patient := c.Settings["on-error"] == "" && c.Settings["retry"] == "" && c.Source != sender
	if patient && !bad && !strings.Contains(f.Error, failReason) && !c.since(0, f.MessageID, retried) {
		c.violate("patience: %s was stored for a temporary failure: %s", f.MessageID, f.Error)
	}
	at, corrected := c.corrected[f.MessageID]
	if corrected && bad && f.Failed.After(at.time) && f.Term == c.master.Term() && !c.excuses(noRecord, c.since(at.incident, f.MessageID, forgotten)) {
		c.violate("correction: %s was refused after its correction", f.MessageID)
	}
	if bad && f.PossibleDuplicate && c.wasOnlyRefused(f.MessageID) {
		c.violate("doubt: %s is stored as a possible duplicate, although every write was refused", f.MessageID)
	}
	c.note(failed, f.MessageID)
}

// wasOnlyRefused reports whether the engine can know that no receiver has anything of a message with one order.
func (c checker) wasOnlyRefused(id string) bool {
	single := slices.ContainsFunc(c.Messages, func(m part) bool { return m.Name == id && len(m.Lines) == 0 })
	routed := slices.ContainsFunc(c.deployments, func(release int) bool { return c.Releases[release].Producer != nil })
	arrived := slices.ContainsFunc(c.writes, func(w *write) bool { return !w.isService && messageOf(w.order) == id })
	unknown := c.since(0, id, interrupted, unanswered, startedOver, forgotten, restored)
	diverted := strings.Contains(c.Settings["on-error"], "producer")
	return single && !diverted && !routed && !arrived && !unknown && c.Source != broker
}

// checkResponse is called when a sender gets a response. The mirror must have committed what that response is the result of.
func (c checker) checkResponse(id, response string) {
	committed := slices.ContainsFunc(c.mirror.log[:c.mirror.committed], func(e ledger.LogEntry) bool {
		return e.Op.MessageID == id && (e.Op.Kind == cluster.OpDone || e.Op.Kind == cluster.OpStepped && e.Op.Step == response)
	})
	if !committed || response == "again" {
		c.violate("reply: the sender of %s has got %q, committed %t", id, response, committed)
	}
	if response == "reply" {
		c.note(replied, id)
	}
}

// checkRefusedRetry is called, without the lock, when a failed message does not fit the deployed release.
func (c checker) checkRefusedRetry(id string, err error) {
	defer c.lock()()
	if !c.excuses(withoutIDs, slices.ContainsFunc(c.deployments, func(release int) bool {
		return slices.ContainsFunc(c.Releases[release].Services, func(s step) bool { return s.Unnamed })
	})) {
		c.violate("retry: %s: %v", id, err)
	}
}
