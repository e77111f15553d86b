package profiler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// DefaultMessageTimeout is how long a message waits for an agent that has not declared a timeout.
const DefaultMessageTimeout = time.Second

// LatePolicy determines what happens to a message when the answer of an agent is late, or the agent fails or is down.
type LatePolicy uint8

// The policies. The zero value acts as LateFail.
const (
	// LateSkip lets the message continue unchanged.
	LateSkip LatePolicy = iota + 1
	// LateFail lets no message pass unseen. A message waits for an agent that is late or down, as for a slow receiver. If the agent
	// returns an error or crashes each time, the step fails: the workflow's retry and on-error take it from there.
	LateFail
)

// String gives the policy as it stands in an agent's options.
func (p LatePolicy) String() string {
	if p == LateSkip {
		return "skip"
	}
	return "fail"
}

// MessageInterest configures an agent that is called with each message before each step of the chosen kind.
type MessageInterest struct {
	// Payload is set if the agent gets the content as well as the metadata.
	Payload bool
	// Timeout is how long a message waits; DefaultMessageTimeout if 0.
	Timeout time.Duration
	Late    LatePolicy
}

// MessagePoint is the step that comes next for a message.
type MessagePoint struct {
	// Kind and ID are the component's. KindWorkflow: the message has just been received.
	Kind                      Kind
	ID, WorkflowID, MessageID string
}

// Message is a message as an agent sees it. Maps and slices belong to the agent.
type Message struct {
	MessagePoint
	// Metadata is the metadata of the first part.
	Metadata map[string]string
	// Parts is the content of each part; nil if the agent has not asked for it.
	Parts [][]byte
}

// MessageChange is an agent's answer: metadata to set on every part, and to remove.
type MessageChange struct {
	Set    map[string]string
	Remove []string
}

// RefusedError is an agent's refusal of a step.
type RefusedError struct{ Agent, Reason string }

func (e *RefusedError) Error() string {
	return "agent " + e.Agent + " refuses the message: " + e.Reason
}

// MessageAgent is an agent that is called before each step of a message. A RefusedError makes the step fail, whatever the policy; any other
// error means that the agent could not be asked. It must give up when ctx ends, and may be called from several goroutines.
type MessageAgent interface {
	Message(ctx context.Context, m Message) (MessageChange, error)
}

// PatientAgent is a MessageAgent that can be briefly unavailable. With LateFail, messages wait for it until their timeout.
type PatientAgent interface {
	MessagePatiently(ctx context.Context, m Message) (MessageChange, error)
}

// MessageView gives a hook access to the message in progress.
type MessageView interface {
	// Metadata returns a copy.
	Metadata() map[string]string
	// Parts returns the content of each part, which must not be changed.
	Parts() ([][]byte, error)
	// SetMeta and RemoveMeta report whether an agent may change the value.
	SetMeta(key, value string) bool
	RemoveMeta(key string) bool
}

// MessageHook runs ahead of a step. Its error is the failure of that step.
type MessageHook interface {
	Ahead(ctx context.Context, at MessagePoint, view MessageView) error
}

// Messages returns the hook ahead of the steps of a component, nil if no agent has asked for it. Several agents are asked in their order,
// each sees what those before it have changed.
func (w *Weaver) Messages(kind Kind, path, typ string) MessageHook {
	if !w.weave.Has(kind, path, typ) {
		return nil
	}
	var chain messageChain
	agents := w.agentsIn(w.current())
	for i := range agents {
		agent := &agents[i]
		if want := agent.wants(kind).Messages; want != nil {
			chain = append(chain, &messageAsker{agent: agent, interest: *want})
		}
	}
	switch len(chain) {
	case 0:
		return nil
	case 1:
		return chain[0]
	}
	return chain
}

type messageChain []MessageHook

func (c messageChain) Ahead(ctx context.Context, at MessagePoint, view MessageView) error {
	for _, hook := range c {
		if err := hook.Ahead(ctx, at, view); err != nil {
			return err
		}
	}
	return nil
}

// messageAsker calls one agent, and applies its late policy if it does not respond.
type messageAsker struct {
	agent    *WovenAgent
	interest MessageInterest
	trouble  trouble
	// refusalLogged is set once the agent's attempt to change protected metadata has been logged.
	refusalLogged atomic.Bool
}

func (a *messageAsker) Ahead(ctx context.Context, at MessagePoint, view MessageView) error {
	skips := a.interest.Late == LateSkip
	answer, previewed := answersOf(view).take(a.agent.Name, at)
	if !previewed {
		if skips && a.trouble.pausing() {
			a.record(Skipped)
			return nil
		}
		answer.Change, answer.Err = a.ask(ctx, at, view)
	}
	err := answer.Err
	var veto *RefusedError
	switch {
	case err == nil:
		a.accept(at, answer.Change, view)
		return nil
	case errors.As(err, &veto):
		a.record(Answered)
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case skips:
		a.report(a.trouble.another(err))
		a.record(Skipped)
		return nil
	case IsLate(err):
		a.record(HeldBack)
		return err
	default:
		return err
	}
}

// accept applies and counts an answer that lets the message pass.
func (a *messageAsker) accept(at MessagePoint, change MessageChange, view MessageView) {
	a.report(a.trouble.over())
	a.record(Answered)
	refused := apply(change, view)
	if len(refused) > 0 && a.refusalLogged.CompareAndSwap(false, true) {
		slices.Sort(refused)
		a.report(fmt.Errorf("ahead of %s %s it changes metadata that is not its own, which is ignored, here and later: %q", at.Kind, at.ID, slices.Compact(refused)))
	}
}

// apply returns the keys that an agent may not change.
func apply(change MessageChange, view MessageView) (refused []string) {
	for key, value := range change.Set {
		if !view.SetMeta(key, value) {
			refused = append(refused, key)
		}
	}
	for _, key := range change.Remove {
		if !view.RemoveMeta(key) {
			refused = append(refused, key)
		}
	}
	return refused
}

// message returns what the agent gets of a message.
func (a *messageAsker) message(at MessagePoint, view MessageView) (m Message, err error) {
	m = Message{MessagePoint: at, Metadata: view.Metadata()}
	if a.interest.Payload {
		if m.Parts, err = view.Parts(); err != nil {
			return m, fmt.Errorf("agent %s: the message cannot be read for it: %w", a.agent.Name, err)
		}
	}
	return m, nil
}

func (a *messageAsker) timeout() time.Duration {
	if a.interest.Timeout <= 0 {
		return DefaultMessageTimeout
	}
	return a.interest.Timeout
}

func (a *messageAsker) ask(ctx context.Context, at MessagePoint, view MessageView) (MessageChange, error) {
	m, err := a.message(at, view)
	if err != nil {
		return MessageChange{}, err
	}
	bounded, cancel := context.WithTimeout(ctx, a.timeout())
	defer cancel()
	change, err := a.call(bounded, m)
	return change, a.markLate(ctx, at, err, bounded.Err() != nil)
}

// markLate wraps the error of a call in a *LateError if its cause is the timeout. expired is set if that has passed in the host.
func (a *messageAsker) markLate(ctx context.Context, at MessagePoint, err error, expired bool) error {
	if _, refused := errors.AsType[*RefusedError](err); err == nil || refused || errors.Is(err, ErrCrashesAgent) {
		return err
	}
	// The plugin enforces the same deadline, and may reach it slightly earlier than the host.
	if late := expired || errors.Is(err, context.DeadlineExceeded); late && ctx.Err() == nil {
		return &LateError{Err: fmt.Errorf("agent %s did not answer within %s ahead of %s %s: %w", a.agent.Name, a.timeout(), at.Kind, at.ID, err)}
	}
	return err
}

func (a *messageAsker) call(ctx context.Context, m Message) (change MessageChange, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("agent %s: panic in Message: %v", a.agent.Name, reason)
		}
	}()
	if patient, ok := a.agent.Messages.(PatientAgent); ok && a.interest.Late != LateSkip {
		return patient.MessagePatiently(ctx, m)
	}
	return a.agent.Messages.Message(ctx, m)
}

func (a *messageAsker) record(outcome CallOutcome) {
	if recorder, ok := a.agent.Messages.(CallRecorder); ok {
		recorder.RecordCall(outcome)
	}
}

func (a *messageAsker) report(err error) {
	if err != nil && a.agent.OnLate != nil {
		a.agent.OnLate(err)
	}
}
