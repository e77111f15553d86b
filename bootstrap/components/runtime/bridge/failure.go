package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// alsoError is an error that also matches the other side's sentinel.
type alsoError struct{ err, sentinel error }

func (e *alsoError) Error() string { return e.err.Error() }

func (e *alsoError) Unwrap() error { return e.err }

func (e *alsoError) Is(target error) bool { return target == e.sentinel }

// failure converts the error of a component for the engine, and makes sure that it names the component. Members name themselves.
func (p port) failure(err error) error {
	if err == nil {
		return nil
	}
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if !interrupted && !p.in.Spec.HasMembers && !strings.Contains(err.Error(), p.in.env.Path) {
		err = fmt.Errorf("%s: %w", p.in.env.Path, err)
	}
	switch {
	case errors.Is(err, component.ErrFenced):
		fenced, is := errors.AsType[*component.FencedError](err)
		if err = (&alsoError{err, ports.ErrFenced}); is && !fenced.By.IsZero() {
			return &ports.FencedError{By: cluster.Term(fenced.By), Err: err}
		}
	case errors.Is(err, component.ErrNotLeading):
		return &alsoError{err, ports.ErrGateShut}
	case errors.Is(err, component.ErrNotSent):
		return &alsoError{err, ports.ErrNotSent}
	case component.IsContent(err):
		return &ports.ContentError{Err: err}
	}
	return err
}

// produceFailure is failure for the result of a Produce with so many parts.
func (p port) produceFailure(err error, parts int) error {
	named, is := errors.AsType[*component.PartErrors](err)
	if !is {
		return p.failure(err)
	}
	failed := make(map[int]error, len(named.Failed))
	for i, reason := range named.Failed {
		if i < 0 || i >= parts {
			return p.misuse("reported a failure of part index %d, but the message has %d parts: %v", i, parts, reason)
		}
		if reason != nil {
			failed[i] = p.failure(reason)
		}
	}
	switch {
	case len(failed) == 0:
		return p.misuse("returned PartErrors without a failed part")
	case parts == 1:
		return failed[0]
	}
	return &ports.PartErrors{Failed: failed}
}

// memberFailure converts the result of a member's Produce for the component that has called it.
func memberFailure(err error) error {
	if named, is := errors.AsType[*ports.PartErrors](err); is {
		failed := make(map[int]error, len(named.Failed))
		for i, reason := range named.Failed {
			failed[i] = memberFailure(reason)
		}
		return &component.PartErrors{Failed: failed}
	}
	if after := ports.RetryAfter(err); after > 0 {
		err = &component.RetryError{After: after, Err: err}
	}
	switch {
	case errors.Is(err, ports.ErrFenced):
		public := &component.FencedError{Err: err}
		if fenced, is := errors.AsType[*ports.FencedError](err); is {
			public.By = component.Term(fenced.By)
		}
		return public
	case errors.Is(err, ports.ErrGateShut):
		return &alsoError{err, component.ErrNotLeading}
	case errors.Is(err, ports.ErrNotSent):
		return &alsoError{err, component.ErrNotSent}
	case ports.IsContent(err):
		return component.Content(err)
	}
	return err
}

// settlement converts the reason why the engine returns a message to its source.
func settlement(failure error) error {
	public := failure
	if reason := ports.ReasonForSender(failure); reason != "" {
		public = &component.ExplainedError{Reason: reason, Err: public}
	}
	for _, pair := range [][2]error{
		{ports.ErrIDReused, component.ErrIDReused}, {ports.ErrNotTaken, component.ErrNotStarted}, {ports.ErrMirrored, component.ErrContinues},
		{ports.ErrGateShut, component.ErrHandover}, {ports.ErrNotLeading, component.ErrHandover},
		{ports.ErrStopping, component.ErrHandover}, {ports.ErrFenced, component.ErrHandover},
	} {
		if errors.Is(failure, pair[0]) {
			public = &alsoError{public, pair[1]}
		}
	}
	if ports.IsContent(failure) && !errors.Is(public, component.ErrHandover) && !errors.Is(public, component.ErrIDReused) {
		return component.Content(public)
	}
	return public
}
