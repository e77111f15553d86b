package host_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// beforeAgent is an agent whose Before is the test's.
type beforeAgent struct {
	contract.Agent
	before func(ctx context.Context, at profiler.Joinpoint) error
}

func (h beforeAgent) Before(ctx context.Context, at profiler.Joinpoint) error {
	return h.before(ctx, at)
}

// askedAgent is one that can be asked about messages.
type askedAgent struct{ beforeAgent }

func (askedAgent) Message(context.Context, profiler.Message) (profiler.MessageChange, error) {
	return profiler.MessageChange{Set: map[string]string{"seen": "1"}}, nil
}

// hanging is an agent that answers no hook until the caller gives up.
func hanging() contract.Agent {
	return beforeAgent{before: func(ctx context.Context, _ profiler.Joinpoint) error {
		<-ctx.Done()
		return ctx.Err()
	}}
}

// An agent that hangs costs one hook its patience, and is then left alone for a while, until it is started anew.
func TestAgentThatHangsIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		link := host.NewAgentLink("slow", nil, slog.New(slog.NewTextHandler(&said, nil)))
		link.Up(hanging())
		at := profiler.Joinpoint{Kind: profiler.KindService, ID: "s", Path: "a/c/w/s", Transition: profiler.TransitionStart}
		took := func() time.Duration {
			t.Helper()
			began := time.Now()
			if err := link.Before(t.Context(), at); err != nil {
				t.Error(err)
			}
			return time.Since(began)
		}
		if first, second := took(), took(); first != 10*time.Second || second != 0 {
			t.Errorf("the first hook took %s, the second %s", first, second)
		}
		if since := link.LeftAlone(); !since.Equal(time.Now()) {
			t.Errorf("left alone since %s", since)
		}
		if !strings.Contains(said.String(), "bootstrap plugins restart restarts it") || strings.Count(said.String(), "\n") != 1 {
			t.Errorf("said %s", &said)
		}
		at.Transition = profiler.TransitionStop
		time.Sleep(time.Minute)
		if since := link.LeftAlone(); !since.IsZero() {
			t.Errorf("after a minute it is left alone since %s", since)
		}
		if again := took(); again != 2*time.Second {
			t.Errorf("a stop waited %s after the agent had been left alone for a minute", again)
		}
		link.Up(beforeAgent{before: func(context.Context, profiler.Joinpoint) error {
			return &contract.VetoError{Reason: "not today"}
		}})
		err := link.Before(t.Context(), at)
		var veto *contract.VetoError
		if !errors.As(err, &veto) || err.Error() != "agent slow: vetoed: not today" {
			t.Errorf("the new process: %v", err)
		}
	})
}

// Whoever gives up says nothing about the agent.
func TestAgentIsNotBlamedForACallerThatGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := host.NewAgentLink("slow", nil, slog.New(slog.DiscardHandler))
		link.Up(hanging())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = link.Before(ctx, profiler.Joinpoint{})
		began := time.Now()
		_ = link.Before(t.Context(), profiler.Joinpoint{})
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("it was asked for %s", took)
		}
	})
}

// A stop that has missed its deadline is one that agents hear of, too.
func TestAgentHearsOfALateStop(t *testing.T) {
	var said strings.Builder
	link := host.NewAgentLink("quick", nil, slog.New(slog.NewTextHandler(&said, nil)))
	asked := 0
	link.Up(beforeAgent{before: func(ctx context.Context, _ profiler.Joinpoint) error {
		asked++
		return ctx.Err()
	}})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, transition := range []profiler.Transition{profiler.TransitionStop, profiler.TransitionClose} {
		if err := link.Before(ctx, profiler.Joinpoint{Kind: profiler.KindService, Transition: transition}); err != nil {
			t.Error(err)
		}
	}
	if asked != 2 || said.Len() > 0 {
		t.Errorf("asked %d times; said %s", asked, &said)
	}
}

// A link without a process, and one whose agent is of another kind, cannot be asked about messages, and say so.
func TestMessagesOfALink(t *testing.T) {
	link := host.NewAgentLink("slow", nil, slog.New(slog.DiscardHandler))
	if _, err := link.Message(t.Context(), profiler.Message{}); err == nil || err.Error() != "plugin slow is down" {
		t.Errorf("%v", err)
	}
	link.Up(beforeAgent{})
	if _, err := link.Message(t.Context(), profiler.Message{}); err == nil || err.Error() != "plugin slow cannot be asked about messages" {
		t.Errorf("%v", err)
	}
	link.Up(askedAgent{})
	if change, err := link.Message(t.Context(), profiler.Message{}); err != nil || change.Set["seen"] != "1" {
		t.Errorf("%v, %v", change, err)
	}
}

// goneAgent is one whose process has ended while it was asked.
type goneAgent struct{ beforeAgent }

func (goneAgent) Message(context.Context, profiler.Message) (profiler.MessageChange, error) {
	return profiler.MessageChange{}, fmt.Errorf("plugin slow: message: %w", contract.ErrGone)
}

// A message that must have an answer waits for an agent that is started anew, also if the old process has taken the question with
// it; not longer than it may, and not for one that only fails.
func TestMessagesWaitForARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := host.NewAgentLink("slow", nil, slog.New(slog.DiscardHandler))
		link.Up(goneAgent{})
		answered := make(chan error, 1)
		go func() {
			change, err := link.MessagePatiently(t.Context(), profiler.Message{})
			if err == nil && change.Set["seen"] != "1" {
				err = fmt.Errorf("changed %v", change)
			}
			answered <- err
		}()
		for _, step := range []func(){func() {}, func() { link.Down(errors.New("killed")) }} {
			step()
			synctest.Wait()
			if len(answered) > 0 {
				t.Fatalf("it did not wait: %v", <-answered)
			}
		}
		link.Up(askedAgent{})
		if err := <-answered; err != nil {
			t.Error(err)
		}
		link.Down(errors.New("killed"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := link.MessagePatiently(ctx, profiler.Message{}); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "plugin slow is down") {
			t.Error(err)
		}
		link.Up(beforeAgent{})
		if _, err := link.MessagePatiently(t.Context(), profiler.Message{}); err == nil {
			t.Error("an agent that cannot be asked has answered")
		}
	})
}

// An agent that only observes hears of everything in its order, and nothing waits for it.
func TestObserverIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := host.NewAgentLink("observer", []contract.Interest{{Kind: profiler.KindService, Lifecycle: true, Observes: true}}, slog.New(slog.DiscardHandler))
		var heard []string
		link.Up(beforeAgent{before: func(_ context.Context, at profiler.Joinpoint) error {
			time.Sleep(time.Second)
			heard = append(heard, at.ID)
			return &contract.VetoError{Reason: "it must not have one"}
		}})
		began := time.Now()
		for _, id := range []string{"a", "b", "c"} {
			if err := link.Before(t.Context(), profiler.Joinpoint{Kind: profiler.KindService, ID: id, Transition: profiler.TransitionStart}); err != nil {
				t.Error(err)
			}
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("three starts waited %s for an observer", waited)
		}
		link.Flush(t.Context())
		if waited := time.Since(began); waited != 3*time.Second || strings.Join(heard, "") != "abc" {
			t.Errorf("after %s it has heard of %v", waited, heard)
		}
		if err := link.Before(t.Context(), profiler.Joinpoint{Kind: profiler.KindAdapter, ID: "x", Transition: profiler.TransitionStart}); err == nil {
			t.Error("a veto about a kind that the agent does not only observe was not heard")
		}
	})
}

// An election plugin answers the adapter's start only on the master. If the role is lost at once, the plugin is healthy all the same.
func TestObserverThatAwaitsAPromotionIsNotLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		interests := []contract.Interest{{Kind: profiler.KindAdapter, Lifecycle: true, Observes: true}}
		link := host.NewAgentLink("failover", interests, slog.New(slog.NewTextHandler(&said, nil)))
		link.Up(hanging())
		for _, transition := range []profiler.Transition{profiler.TransitionStart, profiler.TransitionStop} {
			if err := link.Before(t.Context(), profiler.Joinpoint{Kind: profiler.KindAdapter, ID: "a", Path: "a", Transition: transition}); err != nil {
				t.Error(err)
			}
			link.Flush(t.Context())
			if alone := !link.LeftAlone().IsZero(); alone != (transition == profiler.TransitionStop) || alone != (said.Len() > 0) {
				t.Errorf("no answer to %s: left alone %v, logged %q", transition, alone, &said)
			}
		}
	})
}
