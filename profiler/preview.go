package profiler

import (
	"context"
	"errors"
	"slices"
	"time"
)

// A round trip to an agent costs more than all other work on a small message. So the engine can show several messages to the agents of a
// step in one call each, the preview. Each message still passes the hook alone, which then has its answers already and applies them.

// Answer is the result of showing one message to an agent, as MessageAgent.Message would return it.
type Answer struct {
	Change MessageChange
	Err    error
}

// GroupAgent is a MessageAgent that takes several messages in one call.
type GroupAgent interface {
	// Messages shows the messages to the agent one after the other, each for at most timeout. It returns the answers to the first of them,
	// possibly none. The agent has not seen the others, unless there is an error.
	Messages(ctx context.Context, messages []Message, timeout time.Duration) ([]Answer, error)
}

// Answers are those that previews have collected for one message. The zero value has none.
type Answers struct{ list []previewed }

type previewed struct {
	asker *messageAsker
	at    MessagePoint
	Answer
}

// take removes an answer and returns it. a may be nil.
func (a *Answers) take(agent string, at MessagePoint) (answer Answer, found bool) {
	if a == nil {
		return Answer{}, false
	}
	i := slices.IndexFunc(a.list, func(p previewed) bool { return p.asker.agent.Name == agent && p.at == at })
	if i < 0 {
		return Answer{}, false
	}
	answer = a.list[i].Answer
	a.list = slices.Delete(a.list, i, i+1)
	return answer, true
}

// Accept replaces the hooks for a message whose previews are complete: it applies and counts all answers. If one is a refusal, it does
// nothing and returns false.
func (a *Answers) Accept(view MessageView) bool {
	if a.hasError() {
		return false
	}
	for _, p := range a.list {
		p.asker.accept(p.at, p.Change, view)
	}
	a.list = nil
	return true
}

func (a *Answers) hasError() bool {
	return slices.ContainsFunc(a.list, func(p previewed) bool { return p.Err != nil })
}

// PreviewedView is the MessageView of a message that may have been in a preview.
type PreviewedView interface {
	MessageView
	// Answers may return nil.
	Answers() *Answers
}

func answersOf(view MessageView) *Answers {
	if previewed, ok := view.(PreviewedView); ok {
		return previewed.Answers()
	}
	return nil
}

// Preview is one message of a preview.
type Preview struct {
	At MessagePoint
	// Copy is a copy of the message, which the preview changes so that each agent sees the changes of those before it.
	Copy    MessageView
	Answers *Answers
}

// Previewer is a MessageHook that can preview messages.
type Previewer interface {
	// Preview adds to the Answers of the messages. It returns how many of them, from the first on, need no further call at this hook.
	Preview(ctx context.Context, messages []Preview) (complete int)
}

// PreviewAt is Previewer.Preview for any hook.
func PreviewAt(ctx context.Context, hook MessageHook, messages []Preview) (complete int) {
	if previewer, ok := hook.(Previewer); ok && len(messages) > 0 {
		return previewer.Preview(ctx, messages)
	}
	return 0
}

// Preview implements Previewer.
func (a MessageAgents) Preview(ctx context.Context, messages []Preview) int {
	return PreviewAt(ctx, a.Point.Get(), messages)
}

// Preview shows each agent only the messages that are complete for those before it, so every agent sees them in their order.
func (c messageChain) Preview(ctx context.Context, messages []Preview) int {
	for _, hook := range c {
		messages = messages[:PreviewAt(ctx, hook, messages)]
	}
	return len(messages)
}

func (a *messageAsker) Preview(ctx context.Context, messages []Preview) int {
	agent, takesGroups := a.agent.Messages.(GroupAgent)
	if !takesGroups || a.trouble.lasts() {
		return 0
	}
	shown := make([]Message, 0, len(messages))
	for _, p := range messages {
		if p.Answers.hasError() { // an earlier agent has refused it
			continue
		}
		m, err := a.message(p.At, p.Copy)
		if err != nil {
			break
		}
		shown = append(shown, m)
	}
	var answers []Answer
	if len(shown) > 0 {
		answers, _ = agent.Messages(ctx, shown, a.timeout()) // without an answer, each message makes its own call
	}
	for i, p := range messages {
		if p.Answers.hasError() {
			continue
		}
		if len(answers) == 0 {
			return i
		}
		answer := answers[0]
		answers = answers[1:]
		answer.Err = a.markLate(ctx, p.At, answer.Err, false)
		p.Answers.list = append(p.Answers.list, previewed{asker: a, at: p.At, Answer: answer})
		if _, refused := errors.AsType[*RefusedError](answer.Err); answer.Err != nil && !refused {
			return i
		}
		apply(answer.Change, p.Copy)
	}
	return len(messages)
}
