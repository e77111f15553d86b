package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

var _ profiler.PatientAgent = (*AgentLink)(nil)

// Message calls the agent with a message before a step. The caller sets the timeout.
func (a *AgentLink) Message(ctx context.Context, m profiler.Message) (profiler.MessageChange, error) {
	agent, up, _ := a.link.get()
	if !up {
		return profiler.MessageChange{}, errors.New("plugin " + a.name + " is down")
	}
	return a.ask(ctx, agent, m)
}

// MessagePatiently is like Message, but waits for an agent that is restarting, and repeats the call if the process dies before it answers.
func (a *AgentLink) MessagePatiently(ctx context.Context, m profiler.Message) (profiler.MessageChange, error) {
	for {
		agent, changed, err := a.link.wait(ctx)
		if err != nil {
			return profiler.MessageChange{}, fmt.Errorf("plugin %s is down: %w", a.name, err)
		}
		change, err := a.ask(ctx, agent, m)
		if !errors.Is(err, contract.ErrGone) {
			return change, err
		}
		select { // the link detects the exit a moment later
		case <-changed:
		case <-ctx.Done():
			return change, err
		}
	}
}

func (a *AgentLink) ask(ctx context.Context, agent contract.Agent, m profiler.Message) (profiler.MessageChange, error) {
	asked, ok := agent.(profiler.MessageAgent)
	if !ok {
		return profiler.MessageChange{}, errors.New("plugin " + a.name + " cannot be asked about messages")
	}
	return asked.Message(ctx, m)
}
