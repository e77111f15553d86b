package worker

import (
	"errors"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file records how each part of a message ends, so that the history can answer for one order of a file. A part is identified by its
// name, which survives mappings and takeovers.

// maxFollowed is the most parts of a message whose results are recorded.
const maxFollowed = 20_000

// partTrail follows the parts of a task through its current step.
type partTrail struct {
	// own is the name of a task that is a split-off part.
	own ports.PartName
	// unnamed is set while the keys of a delivery with several parts are known only from before these were named.
	unnamed bool
	// given are the parts that the step has got; nil if they are not followed. delivered counts the parts that were recorded as delivered.
	given     []ports.PartName
	delivered int

	mu sync.Mutex
	// answers is nil unless a producer has parts that are followed. Guarded by mu, because branches answer concurrently.
	answers map[ports.PartName][]ports.Answer
}

func newPartTrail(t *task) *partTrail {
	switch {
	case t.loop.Workflow.Config.Consumer.Track == nil:
		return nil
	case t.parent != nil:
		return &partTrail{own: t.payload.Batches()[0].Name(0)}
	}
	return &partTrail{unnamed: t.delivery != nil && t.delivery.Batch != nil && t.delivery.Batch.Parts() > 1}
}

func (p *partTrail) answer(a ports.Answer) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answers != nil && !slices.Contains(p.answers[a.Part], a) {
		p.answers[a.Part] = append(p.answers[a.Part], a)
	}
}

func (p *partTrail) swapAnswers(next map[ports.PartName][]ports.Answer) (last map[ports.PartName][]ports.Answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last, p.answers = p.answers, next
	return last
}

// followed returns the names of parts; nil if they are too many, or if one has no name.
func followed(batches ...ports.Batch) []ports.PartName {
	if names := payload.NamesOf(batches...); len(names) <= maxFollowed && !slices.Contains(names, 0) {
		return names
	}
	return nil
}

// beforeParts notes which parts the current request works on.
func (r *trail) beforeParts(t *task) {
	p := r.parts
	if p == nil {
		return
	}
	switch p.given = nil; request := t.request.(type) {
	case flow.Serve:
		p.given = followed(t.payload.Batches()...)
	case flow.Produce:
		if request.Cause == nil && p.delivered < maxFollowed {
			p.given = followed(t.payload.Batches()[request.Batch])
		}
		if p.given != nil {
			p.swapAnswers(map[ports.PartName][]ports.Answer{})
		}
	}
	if p.given != nil && p.unnamed && t.payload.Saved().Step == "" {
		p.unnamed, r.found = false, 0
		r.findKeys(t.payload.Batches())
	}
}

// afterParts records the parts that have left the message in the current request.
func (r *trail) afterParts(t *task, e *flow.Event) {
	p := r.parts
	if p == nil || p.given == nil {
		return
	}
	var results []ports.PartResult
	if serve, is := t.request.(flow.Serve); !is {
		results = p.deliveredParts(e, t.outflow.reach.OnlyRemoved())
	} else if e.Result == flow.OK && e.Made.Parts < len(p.given) {
		results = removedParts(p.given, t.payload.Draft.Names, t.loop.Workflow.Policy.Services[serve.Service].Merges)
	}
	for i := range results {
		results[i].Step = r.running.Step
	}
	r.Describe(ports.Description{Results: results})
}

// deliveredParts returns a result for each receiver of each part that a producer has delivered. areRemoved is set if the producer has
// accepted the parts without giving any to a receiver.
func (p *partTrail) deliveredParts(e *flow.Event, areRemoved bool) (results []ports.PartResult) {
	answers, outcome := p.swapAnswers(nil), ports.OutcomeDelivered
	if areRemoved {
		outcome = ports.OutcomeFiltered
	}
	some, partly := errors.AsType[*component.PartErrors](e.Err)
	for i, name := range p.given {
		if e.Result != flow.OK && (!partly || len(some.Failed) == 0 || some.Failed[i] != nil) {
			continue
		}
		if p.delivered++; answers[name] == nil {
			answers[name] = []ports.Answer{{Part: name}}
		}
		for _, a := range answers[name] {
			results = append(results, ports.PartResult{Answer: a, Outcome: outcome})
		}
	}
	return results
}

// removedParts returns the parts that a service has filtered, or merged into one. It returns none if the names do not prove either.
func removedParts(given, made []ports.PartName, merges bool) (results []ports.PartResult) {
	result := ports.PartResult{Outcome: ports.OutcomeFiltered}
	if merges && len(made) == 1 {
		result = ports.PartResult{MergedInto: made[0]}
	} else if merges || !payload.IsSubsequence(made, given) {
		return nil
	}
	for _, result.Part = range given {
		if len(made) > 0 && made[0] == result.Part {
			made = made[1:]
		} else {
			results = append(results, result)
		}
	}
	return results
}

// recordSplit records that a part has become a message of its own.
func (r *trail) recordSplit(part *task, outcome ports.Outcome) {
	if p := part.trail.parts; p != nil && p.own != 0 {
		result := ports.PartResult{Answer: ports.Answer{Part: p.own}, Outcome: outcome, Step: r.running.Step, MessageID: part.id}
		r.Describe(ports.Description{Results: []ports.PartResult{result}})
	}
}
