package worker

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
)

// This file shows the messages of a group to the agents of a step in one call; see profiler.Previewer.

// preview is what a task or a record has from the preview for its next step. The zero value has nothing.
type preview struct {
	// answers is nil until the message has been in a preview. It joins no second one, so a message that crashes an agent is then shown alone.
	answers *profiler.Answers
	// complete is set if the agents need no further call.
	complete bool
	// changed is the copy that the agents have seen and changed.
	changed ports.Batch
}

// hookedAt returns the steps whose agents see a message before the step with this index. The producer follows the last service.
func (w *Workflow) hookedAt(index int) (steps []*Step) {
	if index == 0 && w.Step.Hook != nil {
		steps = append(steps, &w.Step)
	}
	step := &w.Producer.Step
	if index < len(w.Services) {
		step = &w.Services[index].Step
	}
	if step.Hook != nil {
		steps = append(steps, step)
	}
	return steps
}

// nextStep returns the index of the step that the task is about to begin, if its request shows it to the agents first.
func (t *task) nextStep() (index int, begins bool) {
	switch r := t.request.(type) {
	case flow.Serve:
		return r.Service, true
	case flow.Consult:
		return len(t.loop.Workflow.Services), true
	}
	return 0, false
}

// previewable returns the tasks that wait for the agents of a step, up to the first that must be shown alone. The agents so see them all
// in their order.
func previewable(step int, tasks []*task) (chosen []*task) {
	for _, t := range tasks {
		next, begins := t.nextStep()
		if t.isEnding() || begins && (next > step || t.preview.complete) {
			continue
		}
		isDue := begins && t.preview.answers == nil && t.message.IsPreparing() && t.ownInterruption().Result == flow.OK
		if !isDue || len(t.payload.Batches()) != 1 || t.size() > maxGroupBytes {
			break
		}
		chosen = append(chosen, t)
	}
	return chosen
}

// previewTasks gives tasks the answers of the agents of a step.
func (l *Loop) previewTasks(step int, tasks []*task) {
	if tasks = previewable(step, tasks); len(tasks) < 2 {
		return
	}
	subjects := make([]previewSubject, len(tasks))
	for i, t := range tasks {
		subjects[i] = previewSubject{id: t.id, content: t.payload.Batches()[0], preview: &t.preview}
	}
	l.preview(step, subjects)
}

// previewRecords does that for records.
func (l *Loop) previewRecords(step int, records []*runRecord) {
	subjects := make([]previewSubject, len(records))
	for i, r := range records {
		subjects[i] = previewSubject{id: r.id, content: r.content(), preview: &r.preview}
	}
	l.preview(step, subjects)
}

// previewSubject is a message, and the place for its preview.
type previewSubject struct {
	id      string
	content ports.Batch
	preview *preview
}

func (l *Loop) preview(step int, subjects []previewSubject) {
	defer func() { _ = recover() }() // the message that has caused a panic fails in its own call
	for _, s := range subjects {
		s.preview.answers = &profiler.Answers{}
	}
	messages := make([]profiler.Preview, len(subjects))
	for i, s := range subjects {
		s.preview.changed = s.content.Copy()
		messages[i] = profiler.Preview{Copy: agentView{Batch: s.preview.changed}, Answers: s.preview.answers}
	}
	for _, s := range l.Workflow.hookedAt(step) {
		if l.halted() != nil {
			return
		}
		for i := range messages {
			messages[i].At = l.messagePoint(s, subjects[i].id)
		}
		messages = messages[:profiler.PreviewAt(l.ctx, s.Hook, messages)]
	}
	for _, s := range subjects[:len(messages)] {
		s.preview.complete = true
	}
}
