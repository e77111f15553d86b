package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/profiler"
)

// talker answers about messages as it is told to.
type talker func(ctx context.Context, m profiler.Message) (profiler.MessageChange, error)

func (f talker) Message(ctx context.Context, m profiler.Message) (profiler.MessageChange, error) {
	return f(ctx, m)
}

// mail is a message of one part.
type mail struct {
	meta map[string]string
	err  error
}

func (m *mail) Metadata() map[string]string { return m.meta }
func (m *mail) Parts() ([][]byte, error)    { return [][]byte{[]byte("content")}, m.err }

// SetMeta leaves alone what begins with own.
func (m *mail) SetMeta(key, value string) bool {
	if strings.HasPrefix(key, "own") {
		return false
	}
	m.meta[key] = value
	return true
}

func (m *mail) RemoveMeta(key string) bool {
	if strings.HasPrefix(key, "own") {
		return false
	}
	delete(m.meta, key)
	return true
}

// asks weaves one agent that wants to see messages ahead of services.
func asks(interest profiler.MessageInterest, agent profiler.MessageAgent, late func(error)) profiler.WovenAgent {
	return profiler.WovenAgent{
		Name: "talker", Messages: agent, OnLate: late,
		Interests: []profiler.Interest{{Kind: profiler.KindService, Messages: &interest}},
	}
}

func messageHook(agents ...profiler.WovenAgent) profiler.MessageHook {
	return profiler.NewWeaver(profiler.DefaultWeave(), agents).Messages(profiler.KindService, "s", "mapping")
}

var point = profiler.MessagePoint{Kind: profiler.KindService, ID: "s", WorkflowID: "w", MessageID: "m"}

func TestMessagesOnlyWhereAskedFor(t *testing.T) {
	agent := asks(profiler.MessageInterest{}, talker(nil), nil)
	if messageHook() != nil || messageHook(profiler.WovenAgent{Name: "other"}) != nil {
		t.Error("a hook that nobody asked for")
	}
	weaver := profiler.NewWeaver(profiler.DefaultWeave(), []profiler.WovenAgent{agent})
	if weaver.Messages(profiler.KindProducer, "p", "fs") != nil {
		t.Error("a hook for a kind that was not asked for")
	}
	if profiler.NewWeaver(profiler.Weave{}, []profiler.WovenAgent{agent}).Messages(profiler.KindService, "s", "mapping") != nil {
		t.Error("a hook for a kind that is not woven")
	}
	agent.Messages = nil
	if messageHook(agent) != nil {
		t.Error("a hook of an agent that cannot be asked")
	}
}

func TestMessageAgentsSeeWhatThoseBeforeHaveChanged(t *testing.T) {
	var saw []string
	first := asks(profiler.MessageInterest{}, talker(func(_ context.Context, m profiler.Message) (profiler.MessageChange, error) {
		if m.Parts != nil || m.MessagePoint != point {
			t.Errorf("without the payload it saw %+v", m)
		}
		return profiler.MessageChange{Set: map[string]string{"a": "1"}, Remove: []string{"old"}}, nil
	}), nil)
	second := asks(profiler.MessageInterest{Payload: true}, talker(func(_ context.Context, m profiler.Message) (profiler.MessageChange, error) {
		saw = append(saw, m.Metadata["a"], m.Metadata["old"], string(m.Parts[0]))
		return profiler.MessageChange{}, nil
	}), nil)
	m := &mail{meta: map[string]string{"old": "x"}}
	if err := messageHook(first, second).Ahead(t.Context(), point, m); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(saw, []string{"1", "", "content"}) {
		t.Errorf("the second saw %q", saw)
	}
}

// What an agent must not change stays as it is, and that is said once.
func TestMessageAgentThatTakesWhatIsNotItsOwn(t *testing.T) {
	var told []string
	hook := messageHook(asks(profiler.MessageInterest{}, talker(func(context.Context, profiler.Message) (profiler.MessageChange, error) {
		return profiler.MessageChange{Set: map[string]string{"a": "1", "own-2": "x"}, Remove: []string{"own-1", "own-2"}}, nil
	}), func(err error) { told = append(told, err.Error()) }))
	m := &mail{meta: map[string]string{"own-1": "x"}}
	for range 3 {
		if err := hook.Ahead(t.Context(), point, m); err != nil {
			t.Fatal(err)
		}
	}
	if m.meta["a"] != "1" || m.meta["own-1"] != "x" || len(m.meta) != 2 {
		t.Errorf("it has changed %v", m.meta)
	}
	const want = `ahead of service s it changes metadata that is not its own, which is ignored, here and later: ["own-1" "own-2"]`
	if !slices.Equal(told, []string{want}) {
		t.Errorf("told %q, want %q", told, want)
	}
}

func TestRefusalFailsTheStepWhateverThePolicy(t *testing.T) {
	for _, late := range []profiler.LatePolicy{0, profiler.LateSkip, profiler.LateFail} {
		hook := messageHook(asks(profiler.MessageInterest{Late: late}, talker(func(context.Context, profiler.Message) (profiler.MessageChange, error) {
			return profiler.MessageChange{}, &profiler.RefusedError{Agent: "talker", Reason: "not on Sundays"}
		}), func(err error) { t.Errorf("a refusal is no trouble: %v", err) }))
		for range 10 {
			if err := hook.Ahead(t.Context(), point, &mail{}); err == nil || err.Error() != "agent talker refuses the message: not on Sundays" {
				t.Errorf("%s: %v", late, err)
			}
		}
	}
}

// away is an agent that is being started anew: who waits for it gets an answer.
type away struct{}

func (away) Message(context.Context, profiler.Message) (profiler.MessageChange, error) {
	return profiler.MessageChange{}, errors.New("it is down")
}

func (away) MessagePatiently(context.Context, profiler.Message) (profiler.MessageChange, error) {
	return profiler.MessageChange{Set: map[string]string{"waited": "yes"}}, nil
}

// Only a message that must have an answer waits for an agent that is away.
func TestWhoWaitsForAnAgentThatIsAway(t *testing.T) {
	for late, waits := range map[profiler.LatePolicy]bool{0: true, profiler.LateSkip: false, profiler.LateFail: true} {
		m := &mail{meta: map[string]string{}}
		err := messageHook(asks(profiler.MessageInterest{Late: late}, away{}, nil)).Ahead(t.Context(), point, m)
		if err != nil || (m.meta["waited"] == "yes") != waits {
			t.Errorf("late=%s: %v, %v", late, m.meta, err)
		}
	}
}

// An agent that hangs costs the first messages its timeout; then it is left alone for a second at a time.
func TestLateSkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, hangs := 0, true
		var said []string
		interest := profiler.MessageInterest{Timeout: 100 * time.Millisecond, Late: profiler.LateSkip}
		hook := messageHook(asks(interest, talker(func(ctx context.Context, _ profiler.Message) (profiler.MessageChange, error) {
			asked++
			if hangs {
				<-ctx.Done()
				return profiler.MessageChange{}, ctx.Err()
			}
			return profiler.MessageChange{Set: map[string]string{"a": "1"}}, nil
		}), func(err error) { said = append(said, err.Error()) }))
		began := time.Now()
		for range 50 {
			if err := hook.Ahead(t.Context(), point, &mail{}); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); asked != 3 || took != 300*time.Millisecond {
			t.Errorf("50 messages waited for it %d times, %s", asked, took)
		}
		time.Sleep(time.Second) // fake: the pause is over, and one message asks again
		for range 50 {
			_ = hook.Ahead(t.Context(), point, &mail{})
		}
		if asked != 4 {
			t.Errorf("it was asked %d times, want 4", asked)
		}
		hangs = false
		time.Sleep(2 * time.Second)
		m := &mail{meta: map[string]string{}}
		if err := hook.Ahead(t.Context(), point, m); err != nil || m.meta["a"] != "1" {
			t.Errorf("it answers again: %v, %v", m.meta, err)
		}
		for i, want := range []string{
			"messages continue without it (late: skip): agent talker did not answer within 100ms ahead of service s",
			"left alone for 1s; 3 messages", "left alone for 1s; 51 messages", "it answers again; 100 messages went on without it",
		} {
			if i >= len(said) || !strings.Contains(said[i], want) {
				t.Errorf("said %q, want %q", said, want)
			}
		}
		if len(said) != 4 {
			t.Errorf("said %q", said)
		}
	})
}

func TestLateFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		hook := messageHook(asks(profiler.MessageInterest{Late: profiler.LateFail}, talker(func(ctx context.Context, _ profiler.Message) (profiler.MessageChange, error) {
			asked++
			<-ctx.Done()
			return profiler.MessageChange{}, ctx.Err()
		}), nil))
		for range 10 {
			err := hook.Ahead(t.Context(), point, &mail{})
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "agent talker did not answer within 1s") {
				t.Errorf("%v", err)
			}
		}
		if asked != 10 {
			t.Errorf("it was asked %d times", asked)
		}
	})
}

// The deadline travels with the call, and the timer of the other side may be the first to end it.
func TestLateByTheOtherClock(t *testing.T) {
	hook := messageHook(asks(profiler.MessageInterest{Late: profiler.LateFail}, talker(func(context.Context, profiler.Message) (profiler.MessageChange, error) {
		return profiler.MessageChange{}, fmt.Errorf("far away: %w", context.DeadlineExceeded)
	}), nil))
	if err := hook.Ahead(t.Context(), point, &mail{}); err == nil || !strings.Contains(err.Error(), "agent talker did not answer within 1s") {
		t.Errorf("%v", err)
	}
}

func TestMessagePanicsAndFaults(t *testing.T) {
	broken := map[string]talker{
		"panic in Message: ouch": func(context.Context, profiler.Message) (profiler.MessageChange, error) { panic("ouch") },
		"plugin is down": func(context.Context, profiler.Message) (profiler.MessageChange, error) {
			return profiler.MessageChange{}, errors.New("plugin is down")
		},
	}
	for want, agent := range broken {
		var said error
		skipping := messageHook(asks(profiler.MessageInterest{Late: profiler.LateSkip}, agent, func(err error) { said = err }))
		if err := skipping.Ahead(t.Context(), point, &mail{}); err != nil {
			t.Errorf("skip: %v", err)
		}
		if said == nil || !strings.Contains(said.Error(), want) {
			t.Errorf("want %q said, got %v", want, said)
		}
		err := messageHook(asks(profiler.MessageInterest{Late: profiler.LateFail}, agent, nil)).Ahead(t.Context(), point, &mail{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("fail: %v", err)
		}
	}
	unreadable := &mail{err: errors.New("it is gone")}
	err := messageHook(asks(profiler.MessageInterest{Payload: true, Late: profiler.LateFail}, talker(nil), nil)).Ahead(t.Context(), point, unreadable)
	if err == nil || !strings.Contains(err.Error(), "cannot be read for it: it is gone") {
		t.Errorf("%v", err)
	}
}

// Whoever stops the work does not wait for an agent.
func TestMessageGivenUp(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	hook := messageHook(asks(profiler.MessageInterest{}, talker(func(ctx context.Context, _ profiler.Message) (profiler.MessageChange, error) {
		cancel()
		<-ctx.Done()
		return profiler.MessageChange{}, ctx.Err()
	}), func(err error) { t.Errorf("no trouble of the agent's: %v", err) }))
	if err := hook.Ahead(ctx, point, &mail{}); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}

// recorded is an agent that never answers, and lists the outcomes.
type recorded struct{ outcomes []profiler.CallOutcome }

func (*recorded) Message(context.Context, profiler.Message) (profiler.MessageChange, error) {
	return profiler.MessageChange{}, context.DeadlineExceeded
}

func (r *recorded) RecordCall(outcome profiler.CallOutcome) { r.outcomes = append(r.outcomes, outcome) }

// That includes the messages that skip the agent without a call.
func TestEveryMissedAnswerIsRecorded(t *testing.T) {
	for late, want := range map[profiler.LatePolicy]profiler.CallOutcome{
		0: profiler.HeldBack, profiler.LateSkip: profiler.Skipped, profiler.LateFail: profiler.HeldBack,
	} {
		agent := &recorded{}
		hook := messageHook(asks(profiler.MessageInterest{Late: late}, agent, nil))
		for i := range 5 {
			err := hook.Ahead(t.Context(), point, &mail{})
			if profiler.IsLate(err) != (late != profiler.LateSkip) || len(agent.outcomes) != i+1 || agent.outcomes[i] != want {
				t.Fatalf("late %s: %v, %v", late, err, agent.outcomes)
			}
		}
	}
}
