package simulation_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// act makes an event happen.
func (w *world) act(t *testing.T, cfg *spec.Config, event string) {
	t.Helper()
	m := w.master
	if w.source == broker {
		w.actOnWorkers(t, cfg, event)
	}
	switch event {
	case "crash":
		if m.ctx.Err() == nil {
			return // a handover has replaced the master that crashed
		}
		w.operators.Go(func() { w.retire(m) })
		w.promote(t, cfg)
	case "handover":
		w.retire(m)
		w.promote(t, cfg)
	case "deploy":
		w.deploy(t, cfg)
	case "restart":
		w.restart(m)
	case "retry":
		w.operators.Go(func() { w.retryAll(m) })
	case "fail":
		w.operators.Go(func() { w.failOne(m) })
	case "drop":
		w.operators.Go(func() { w.dropOne(m) })
	case "correct":
		w.correctAll(m)
		if w.drawLocked("handover")%2 == 0 {
			w.act(t, cfg, "handover")
		}
	case "standby":
		defer w.lock()()
		w.alone = !w.alone
	case "full":
		defer w.lock()()
		w.fullUntil = time.Now().Add(20 * time.Second)
	}
}

func (w *world) drawLocked(site string) uint64 {
	defer w.lock()()
	return w.draw(site, "")
}

// restart stops the workflow without waiting for long, and starts it again.
func (w *world) restart(m *master) {
	ctx, cancel := context.WithTimeout(m.ctx, time.Duration(1+w.drawLocked("patience")%3)*time.Millisecond)
	defer cancel()
	unlock := w.lock()
	w.interrupted = true
	unlock()
	_, _ = m.adapter.StopWorkflows(ctx, "w") // a crash may interrupt either
	_, _ = m.adapter.StartWorkflows(m.ctx, "w")
}

// retryAll sends every message that waits for an operator.
func (w *world) retryAll(m *master) {
	ctx, cancel := context.WithTimeout(m.ctx, 20*time.Second)
	defer cancel()
	waiting, _ := m.adapter.FailedMessages(ctx) // the error is a warning beside the list
	for _, f := range waiting {
		unlock := w.lock()
		message, _, _ := strings.Cut(f.MessageID, "!")
		w.operated[message] = true
		unlock()
		if f.Held {
			_, _ = m.adapter.Release(ctx, f.MessageID, time.Second, "operator")
		} else {
			_, _ = m.adapter.RetryFailed(ctx, f.MessageID)
		}
	}
}

// failOne moves a message in flight to the store.
func (w *world) failOne(m *master) {
	if ids := slices.Sorted(maps.Keys(m.adapter.Flights())); len(ids) > 0 {
		ctx, cancel := context.WithTimeout(m.ctx, time.Second)
		defer cancel()
		_, _ = m.adapter.Fail(ctx, ids[w.drawLocked("fail")%uint64(len(ids))], "it blocks the others")
	}
}

// dropOne drops a message in flight. Each order that it may contain may be missing then.
func (w *world) dropOne(m *master) {
	ids := slices.Sorted(maps.Keys(m.adapter.Flights()))
	if len(ids) == 0 {
		return
	}
	id := ids[w.drawLocked("drop")%uint64(len(ids))]
	unlock := w.lock()
	message, _, _ := strings.Cut(id, "!")
	w.dropped[message] = true
	w.logf(m, "DROP %s", id)
	unlock()
	ctx, cancel := context.WithTimeout(m.ctx, time.Second)
	defer cancel()
	_, _ = m.adapter.Drop(ctx, id, adapter.DropOrder{Force: true})
}

// correctAll edits the bad content of the failed messages in the master's store, and gives the master the time to notice.
func (w *world) correctAll(m *master) {
	flights := m.adapter.Flights()
	unlock := w.lock()
	var corrected []string
	items := w.stores[m.term.Number%2]
	for id, f := range items {
		edited := badContent.ReplaceAllFunc(f.Payload, func(bad []byte) []byte {
			return fmt.Appendf(nil, "%*s", len(bad), `"Bad":""`) // the real codec records lengths
		})
		if flights[id].Activity != adapter.ActivityFailed || bytes.Equal(edited, f.Payload) {
			continue
		}
		f.Payload, f.Edited = edited, time.Now()
		items[id] = f
		// A parent that starts over gives the step its own copy of the part again, and leaves out the result.
		if part, is := flow.ParsePartID(id); !is || flights[part.Parent].MessageID == "" {
			corrected = append(corrected, names(partsIn(f.Payload))...)
		}
		w.edited[id] = true
		w.logf(m, "CORRECT %s", id)
	}
	unlock()
	if len(corrected) == 0 {
		return
	}
	time.Sleep(2 * time.Second)
	defer w.lock()()
	for _, name := range corrected {
		// Another copy of the order may be under way if its message was delivered twice, or was split in two ways.
		w.corrected[name] = !m.dead && !w.interrupted && !w.givenBack[messageOf(name)] && len(w.dropped) == 0
	}
}

var badContent = regexp.MustCompile(`"Bad":"\w+"`)

// settle ends the faults, and lets an operator correct and retry whatever waits, until nothing does.
func (w *world) settle(t *testing.T, cfg *spec.Config) {
	t.Helper()
	unlock := w.lock()
	w.calm, w.alone, w.fullUntil = true, false, time.Time{}
	unlock()
	for len(w.due) > 0 {
		w.act(t, cfg, <-w.due)
	}
	m := w.master
	_, _ = m.adapter.StartWorkflows(m.ctx, "w") // a crash may have left it stopped
	for range 12 + 2*len(w.releases) {
		time.Sleep(70 * time.Second)
		unlock := w.lock()
		waiting := slices.ContainsFunc(w.messages, func(p part) bool { return !w.acknowledged[p.Name] })
		unlock()
		if !waiting && len(m.adapter.Flights()) == 0 {
			time.Sleep(2 * time.Second) // marks are removed within this time
			return
		}
		w.correctAll(m)
		w.retryAll(m)
		if w.releases != nil { // a held message needs a release in which its step is known
			w.reload(t, (w.release+1)%len(w.releases))
		}
	}
}
