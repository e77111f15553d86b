package simulation_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// TestSimulationWithReplies runs workflows that reply from their middle, with on-errors that have services, want the original, or reply.
func TestSimulationWithReplies(t *testing.T) { runSchedules(t, newReplyingPlan) }

// More mutations.
const (
	// hastyReply: the result of a service is never waited for.
	hastyReply = "hasty reply"
	// lostOriginal: the mirror does not get the original.
	lostOriginal = "lost original"
)

func TestMutationsWithReplies(t *testing.T) {
	findMutations(t, newReplyingPlan, map[string]string{hastyReply: "reply:", lostOriginal: "original:"})
}

// newReplyingPlan returns the plan of a seed with the services reply and again, which both respond, and with another on-error. The
// service note does nothing but fail at times, and the producer refuse only responds.
func newReplyingPlan(seed uint64) *plan {
	p, r := newPlan(seed), rand.New(rand.NewPCG(seed, 2))
	if r.IntN(4) > 0 {
		p.source = sender
	}
	if p.source == sender {
		p.resendAt = map[string]time.Time{}
	}
	p.settings = slices.DeleteFunc(p.settings, func(s string) bool { return strings.HasPrefix(s, "on-error") || strings.HasPrefix(s, "services") })
	if r.IntN(4) > 0 {
		p.services = append(slices.Insert(p.services, r.IntN(len(p.services)+1), "reply"), "again")
	}
	var services []string
	for _, id := range p.services {
		services = append(services, fmt.Sprintf("{id: %s, %s: {}}", id, id))
	}
	p.original = r.IntN(3) > 0
	p.onError = fmt.Sprintf("{original: %t, services: [%s], producer: {%s: {}}}", p.original,
		[]string{"", "{note: {}}", "{refuse: {}}, {note: {}}"}[r.IntN(3)], []string{"errors", "errors", "refuse"}[r.IntN(3)])
	p.settings = append(p.settings, "services: ["+strings.Join(services, ", ")+"]", "on-error: "+p.onError)
	if r.IntN(5) == 0 {
		p.settings = append(p.settings, "acknowledge: late")
	}
	return p
}

// Responder implements ports.Batch.
func (b *batch) Responder() func(component.Response) { return b.respond }

// WithOriginal implements ports.Codec. JSON has no line break.
func (c codec) WithOriginal(payload, original []byte) []byte {
	if c.losesOriginal {
		return payload
	}
	return slices.Concat(payload, []byte("\n"), original)
}

// Original implements ports.Codec.
func (codec) Original(payload []byte) []byte {
	_, original, _ := bytes.Cut(payload, []byte("\n"))
	return original
}

// responder is a service or a producer that responds with its type.
type responder struct {
	stateless
	master *master
	name   string
}

func (responder) Pure() bool         { return false }
func (responder) Merges() bool       { return false }
func (responder) Unconnected() error { return nil }

func (responder) Idempotent() bool { return false }

func (r responder) Process(ctx context.Context, b ports.Batch) ([]ports.Batch, error) {
	return []ports.Batch{b}, r.Produce(ctx, b)
}

func (r responder) Produce(ctx context.Context, b ports.Batch) error {
	w, message := r.master.world, messageOf(names(b.(*batch).List)[0])
	defer w.call(r.master, "%s %s", r.name, message)()
	if r.master.dead {
		return errNodeGone
	}
	if r.name == "reply" && w.responses[message] == "reply" && !w.operated[message] {
		w.violate("reply: %s has passed the service again after its sender got the reply", message)
	}
	if r.name == "refuse" && r.master.waiting[message] {
		w.refusals[message] = append(w.refusals[message], r.master.term)
	}
	ports.CallOf(ctx).Respond(component.Response{Content: []byte(r.name)})
	if w.fails("respond", message) {
		return errAway
	}
	return nil
}

// noteResponse is called when the sender of a message gets a response. The mirror must have committed what that response is the result of.
func (w *world) noteResponse(message, response string) {
	w.responses[message] = response
	committed := slices.ContainsFunc(w.mirror.log[:w.mirror.committed], func(e ledger.LogEntry) bool {
		return e.Op.MessageID == message && (e.Op.Kind == cluster.OpDone || e.Op.Kind == cluster.OpStepped && e.Op.Step == response)
	})
	if !committed || response == "again" {
		w.violate("reply: the sender of %s has got %q, committed %t", message, response, committed)
	}
}

// wasRefused reports whether a master has finished a message after an on-error has responded to its waiting sender.
func (w *world) wasRefused(message string) bool {
	return slices.ContainsFunc(w.mirror.log, func(e ledger.LogEntry) bool {
		return e.Op.MessageID == message && e.Op.Kind == cluster.OpDone && slices.Contains(w.refusals[message], e.Position.Term)
	})
}
