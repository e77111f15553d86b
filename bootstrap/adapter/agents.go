package adapter

import (
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/profiler"
)

// MessageWeaver is a Weaver with agents that want to see messages before their steps. It is found by assertion: most weavers have no
// such agents.
type MessageWeaver interface {
	Messages(kind profiler.Kind, path, typ string) profiler.MessageHook
}

// Readable is a Batch that such an agent can be shown.
type Readable interface {
	// Metadata returns a copy of the first part's.
	Metadata() map[string]string
	// Contents returns the content of each part, which must not be changed.
	Contents() ([][]byte, error)
	// RemoveMeta removes a metadata value from every part.
	RemoveMeta(key string)
}

// messageHook returns the hook that runs before each step of a component; nil if no agent wants one.
func (b *builder) messageHook(kind profiler.Kind, path, typ string) profiler.MessageHook {
	if weaver, ok := b.weaver.(MessageWeaver); ok {
		return weaver.Messages(kind, path, typ)
	}
	return nil
}

// askAgents shows the batches to the agents that want to see them before a step. Their refusal is a failure of that step.
func (l *loop) askAgents(m *message, j *joinpoint) error {
	m.stepWatch.fresh = false // asking takes time, which is not the step's
	m.unshare()
	at := profiler.MessagePoint{
		Kind: j.event.StepType, ID: j.event.StepInstanceID, WorkflowID: l.workflow.cfg.ID, MessageID: m.id,
	}
	for _, batch := range m.batches[m.delivered:] {
		if err := l.showToAgents(j.messageHook, at, batch); err != nil {
			if halted := l.mayGoOn(m); halted != nil {
				return halted
			}
			return &stepError{step: j.event.StepInstanceID, err: err, byAgent: true}
		}
	}
	return l.mayGoOn(m) // the answer may have taken longer than the lease
}

func (l *loop) showToAgents(hook profiler.MessageHook, at profiler.MessagePoint, batch Batch) (err error) {
	defer recovered("message hook", &err)
	readable, ok := batch.(Readable)
	if !ok {
		return fmt.Errorf("an agent wants to see the message, and a %T cannot be shown", batch)
	}
	return hook.Ahead(l.ctx, at, agentView{batch: batch, Readable: readable})
}

// agentView is a batch as agents may change it: they cannot touch the metadata that the engine sets.
type agentView struct {
	batch Batch
	Readable
}

// Parts implements profiler.MessageView.
func (v agentView) Parts() ([][]byte, error) { return v.Contents() }

// SetMeta implements profiler.MessageView.
func (v agentView) SetMeta(key, value string) bool {
	if isEngineMeta(key) {
		return false
	}
	v.batch.SetMeta(key, value)
	return true
}

// RemoveMeta implements profiler.MessageView.
func (v agentView) RemoveMeta(key string) bool {
	if isEngineMeta(key) {
		return false
	}
	v.Readable.RemoveMeta(key)
	return true
}

// isEngineMeta reports whether agents must leave a metadata key alone. That includes the empty key.
func isEngineMeta(key string) bool {
	return slices.Contains([]string{"", MetaMessageID, MetaTerm, MetaPossibleDuplicate, MetaError, MetaErrorStep}, key)
}

// askWorkflowAgents asks the agents that want to see a message when the workflow begins with it: before its first service, or before
// the produce if there is no service.
func (l *loop) askWorkflowAgents(m *message) error {
	j := &l.workflow.joinpoint
	if j.messageHook == nil || m.next > 0 {
		return nil
	}
	return l.askAgents(m, j)
}
