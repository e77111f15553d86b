package adapter

import (
	"time"

	"github.com/understudy-ha/understudy/profiler"
)

// joinpoint is the place of one component where finished steps are recorded. Without a sink it is bare, and
// costs a comparison.
type joinpoint struct {
	sink profiler.Sink
	// messageHook is asked before each step; nil if no agent wants that.
	messageHook profiler.MessageHook
	// event has what is the same for every message.
	event profiler.StepEvent
}

// stopwatch shares clock readings between the steps of one message: the end of a step is the start of the
// next one. The clock is most of what a recorded step costs.
type stopwatch struct {
	// read is when the clock was read with its date, and last is how long after that the last step ended.
	read time.Time
	last time.Duration
	// fresh says that last is still the current time: nothing that takes time has happened since.
	fresh bool
	// term is the mastership in which the steps run.
	term string
}

// fork returns a stopwatch for other steps of the same message.
func (w *stopwatch) fork() stopwatch { return stopwatch{read: w.read, term: w.term} }

// begin is called right before the step.
func (j *joinpoint) begin(w *stopwatch) {
	if j.sink != nil && !w.fresh {
		w.start()
	}
}

func (w *stopwatch) start() {
	if w.read.IsZero() {
		w.read = time.Now()
	} else {
		w.last = time.Since(w.read) // the monotonic clock alone, which takes half as long as both
	}
	w.fresh = true
}

// end is called right after it.
func (j *joinpoint) end(w *stopwatch, id, workflow string, order int, failed bool) {
	if j.sink == nil {
		w.fresh = false
		return
	}
	j.record(w, id, workflow, order, failed)
}

// endWith is end for a workflow. If its last step has just ended, it uses that reading of the clock.
func (j *joinpoint) endWith(last, w *stopwatch, id, workflow string, order int, failed bool) {
	if j.sink != nil && last.fresh && !failed {
		j.recordAt(w, last.last, id, workflow, order, failed)
		return
	}
	j.end(w, id, workflow, order, failed)
}

func (j *joinpoint) record(w *stopwatch, id, workflow string, order int, failed bool) {
	j.recordAt(w, time.Since(w.read), id, workflow, order, failed)
}

func (j *joinpoint) recordAt(w *stopwatch, now time.Duration, id, workflow string, order int, failed bool) {
	// A sink that panics must not stop the message.
	defer func() { _ = recover() }()
	start := w.last
	w.last, w.fresh = now, true
	event := j.event
	event.MessageID, event.WorkflowID, event.Order, event.Failed = id, workflow, order, failed
	event.StartUnixNano, event.DurationNanos, event.Term = w.read.UnixNano()+int64(start), int64(now-start), w.term
	j.sink.Record(event)
}

// serviceStep and producerStep are components as a workflow uses them.
type serviceStep struct {
	Service
	joinpoint
	id         string
	checkpoint bool
	pure       bool
	merges     bool
}

// errorHandler is an on-error as it was built. It is one of three: a producer; the failed-message store, with neither producer nor
// word; or a word, which ends the search for a handler.
type errorHandler struct {
	producer *producerStep
	// word is wordSource or wordPass for an on-error that takes nothing.
	word string
	// spec is that of the producer.
	spec Spec
	// answers: the producer sends an answer to the sender of the message.
	answers bool
}

// errorPolicy says what becomes of the failed messages of a workflow. There are these combinations:
//
//	on-error of the file   handlers                     untilSuccess   pass
//	producers, store       these                        no             no
//	source                 those of nearer levels       no             no
//	pass                   the store, if there is one   with a store   yes
//	none                   the store, if there is one   with a store   if a step handles failures, as catch does
type errorPolicy struct {
	// handlers are the on-errors that get failed messages, the nearest first. Without any, failed messages go back to their source.
	handlers []*errorHandler
	// untilSuccess says that a failure outside of the content is repeated until the step works, if the file sets no retry.
	untilSuccess bool
	// pass: a part that a service has failed goes on to the next step with its error on it.
	pass bool
}

// path returns the handler's place in the adapter, for logs and errors.
func (h *errorHandler) path() string {
	if h.producer == nil {
		return wordStore
	}
	return h.spec.Path
}

type producerStep struct {
	Producer
	joinpoint
	id string
}
