package profiler

import (
	"context"
	"errors"
	"slices"
)

// hookChain runs the hooks of several agents around one change.
//
// Before an init or a start, the first veto ends the chain: earlier agents get an After that reports the veto; later agents are not called;
// and the chain's After is not called, because there was no change. A stop or a close cannot be prevented, so all agents are called, their
// vetoes are joined for the log, and all get After.
type hookChain []Hook

func (c hookChain) Before(ctx context.Context, at Joinpoint) error {
	var vetoes []error
	for i, hook := range c {
		err := hook.Before(ctx, at)
		if err == nil {
			continue
		}
		if at.Transition == TransitionInit || at.Transition == TransitionStart {
			c[:i].After(ctx, at, err)
			return err
		}
		vetoes = append(vetoes, err)
	}
	return errors.Join(vetoes...)
}

func (c hookChain) After(ctx context.Context, at Joinpoint, failure error) {
	for _, hook := range slices.Backward(c) {
		hook.After(ctx, at, failure)
	}
}

// hook returns the chain as a Hook: nil if it is empty, and its only element if it has one.
func (c hookChain) hook() Hook {
	switch len(c) {
	case 0:
		return nil
	case 1:
		return c[0]
	}
	return c
}

// Apart splits a hook of Weaver.Lifecycle: gate is the hook of the gate agent (WovenAgent.Gate), and others are the remaining hooks in
// their order. Either may be nil. The caller that starts the adapter can thus call the others both before and after it waits at the gate.
func Apart(hook Hook) (gate, others Hook) {
	chain, several := hook.(hookChain)
	if !several && hook != nil {
		chain = hookChain{hook}
	}
	var rest hookChain
	for _, h := range chain {
		if guarded, ok := h.(*guardedHook); ok && guarded.agent.Gate {
			gate = h
			continue
		}
		rest = append(rest, h)
	}
	return gate, rest.hook()
}

// sinkChain gives a step to several agents.
type sinkChain []Sink

// with adds a sink. Outlets of one hub become one tap, so that the event goes there once.
func (c sinkChain) with(sink Sink) sinkChain {
	outlet, is := sink.(*Outlet)
	if !is {
		return append(c, sink)
	}
	for _, s := range c {
		if t, is := s.(*tap); is && t.hub == outlet.hub {
			t.agents |= outlet.bit
			return c
		}
	}
	return append(c, &tap{outlet.hub, outlet.bit})
}

func (c sinkChain) Record(event StepEvent) {
	for _, sink := range c {
		sink.Record(event)
	}
}
