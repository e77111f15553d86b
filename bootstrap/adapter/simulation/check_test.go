package simulation_test

import (
	"maps"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func messageOf(order string) string {
	message, _, _ := strings.Cut(order, ".")
	return message
}

// excuseUnmirrored is called at a takeover. A socket cannot deliver again what only the crashed master had.
func (w *world) excuseUnmirrored() {
	for _, m := range w.messages {
		_, inFlight := w.mirror.table.Entry(m.Name)
		done, _ := w.mirror.table.Finished(m.Name)
		if w.source == socket && w.acknowledged[m.Name] && !inFlight && !done && w.crashed {
			w.dropped[m.Name] = true
		}
	}
	w.crashed = false
}

// mayRepeat reports whether delivered parts of a message may be sent again by now: after a takeover, a stop or an operator's retry.
func (w *world) mayRepeat(message string) bool { return w.interrupted || w.operated[message] }

// mayBeInEditedParent reports whether an order was split off a message that an operator has edited. After an interruption the edited
// version may still contain it, and cannot leave it out.
func (w *world) mayBeInEditedParent(order string) bool {
	return w.interrupted && slices.ContainsFunc(slices.Concat(w.mirror.lost, w.mirror.log), func(e ledger.LogEntry) bool {
		part, is := flow.ParsePartID(e.Op.MessageID)
		return is && w.edited[part.Parent] && slices.Contains(names(partsIn(e.Op.Payload)), order)
	})
}

// check looks at a world that has settled.
func (w *world) check() {
	status, flights := w.master.adapter.Status().Workflows[0], w.master.adapter.Flights()
	defer w.lock()()
	if left := w.mirror.table.Entries(); len(flights) > 0 || len(left) > 0 {
		w.violate("progress: the engine still has %v, and the mirror %d entries", flights, len(left))
	} else if status.Account.InFlight != 0 || status.InFlight+status.Held+status.Stored != 0 {
		w.violate("account: nothing is in flight, and the status is %+v", status)
	}
	byOrder := map[string][]arrival{}
	for _, a := range w.arrivals {
		byOrder[a.name] = append(byOrder[a.name], a)
	}
	if w.producers != nil {
		w.checkBranches(byOrder)
		return
	}
	if w.releases != nil {
		w.checkReceiver(byOrder)
		return
	}
	for _, name := range names(w.messages) {
		w.checkOrder(name, byOrder[name])
	}
	w.checkSequence()
	for _, f := range w.stored {
		// Without on-error and retry, only bad content goes to the store.
		if w.onError == "" && !w.retries && w.source != sender && f.Attempts == 1 && !f.operated && !strings.Contains(f.Error, errBad.Error()) {
			w.violate("patience: %s was stored for a temporary failure: %s", f.MessageID, f.Error)
		}
	}
}

// checkOrder checks all arrivals of one order.
func (w *world) checkOrder(name string, arrivals []arrival) {
	message := messageOf(name)
	if len(arrivals) == 0 && !w.isFiltered(name) && !w.dropped[message] && !w.wasRefused(message) {
		w.violate("loss: %s has not arrived", name)
	}
	var trail string
	for _, id := range w.services {
		if id == "map" || id == "call" {
			trail += id + " "
		}
	}
	// A message that its sender has got back begins anew when it is sent again, and services may fail other parts then.
	anew := w.givenBack[message] && w.source == sender
	for i, a := range arrivals {
		if !a.onError && a.trail != trail {
			w.violate("content: %s has passed %q, want %q", name, a.trail, trail)
		}
		if a.onError && w.original && a.trail != "" {
			w.violate("original: %s has reached the on-error after %q", name, a.trail)
		}
		for _, before := range arrivals[:i] {
			own := !a.onError && !before.onError
			// Only the mirror records which parts a stored message has to leave out. Without it they are repeated, with the mark.
			forgotten := a.marked && (a.afterBlackout || w.mayBeInEditedParent(name))
			if own && a.key != before.key && !anew && !forgotten {
				w.violate("key: %s has arrived as %s and as %s", name, before.key, a.key)
			}
			recognized := own && w.idempotent && a.key == before.key
			// A parent that fails before it can leave a part out takes a copy to the on-error. That copy has the mark.
			copied := before.onError && before.marked && a.key != before.key
			if !a.marked && !recognized && !copied && (!anew || !w.interrupted) {
				w.violate("mark: %s has arrived again without a mark", name)
			}
			switch {
			case !before.confirmed || !own || a.mayRepeat || w.onError == "source" || w.source == sender:
			case a.storeFull:
				w.violate("full store: %s was sent again after its delivery, without a takeover", name)
			default:
				w.violate("repeat: %s was sent again after its delivery, without a takeover", name)
			}
		}
	}
}

// checkSequence checks that a workflow with a pool of one delivers in order, except messages that have failed or have waited for an operator.
func (w *world) checkSequence() {
	if w.pool > 1 || w.onError == "source" || w.source == sender || w.source == broker {
		return
	}
	aside := maps.Clone(w.operated)
	maps.Copy(aside, w.failed)
	maps.Copy(aside, w.unordered)
	for _, e := range slices.Concat(w.mirror.lost, w.mirror.log) {
		message, _, isPart := strings.Cut(e.Op.MessageID, "!")
		aside[message] = aside[message] || isPart || e.Op.Kind == cluster.OpHeld
	}
	for _, a := range w.arrivals {
		aside[messageOf(a.name)] = aside[messageOf(a.name)] || a.onError
	}
	var first []string
	for _, a := range w.arrivals {
		if message := messageOf(a.name); !aside[message] && !w.dropped[message] && !slices.Contains(first, message) {
			first = append(first, message)
		}
	}
	if !slices.IsSorted(first) {
		w.violate("order: the messages have arrived as %v", first)
	}
}
