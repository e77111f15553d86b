package adapter

import "context"

// Attempt is what a service with an effect may tell its receiver about a message, so that the receiver recognizes a repeat.
type Attempt struct {
	// MessageID is the message's, Step the id of the service.
	MessageID, Step string
	// Before is how many parts of the message come before those of this batch, as the service gets them: the same in each attempt.
	Before int
	// Repeated: the service may have worked on this message before.
	Repeated bool
	// Term is the mastership that works, as in MetaTerm.
	Term string
}

type attemptKey struct{}

// AttemptOf returns the attempt that a service's context belongs to, the zero value outside of a workflow.
func AttemptOf(ctx context.Context) Attempt {
	attempt, _ := ctx.Value(attemptKey{}).(Attempt)
	return attempt
}

// In returns ctx with the attempt in it.
func (a Attempt) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, attemptKey{}, a)
}

// attemptContext returns the context in which a service gets the message, and counts the attempt.
func (m *message) attemptContext(s *serviceStep) context.Context {
	if s.pure {
		return m.ctx
	}
	triedAgain := m.retry != nil && !m.retry.released // by an operator, from the beginning
	attempt := Attempt{
		MessageID: m.id, Step: s.id, Repeated: triedAgain || m.resumed && m.attempted == 0 || m.attempted > m.next, Term: m.workflowWatch.term,
	}
	if m.repeatsAt(s.id) {
		attempt.MessageID, attempt.Before = m.firstAttempt.messageID, m.firstAttempt.index
	}
	m.attempted = m.next + 1
	return attempt.In(m.ctx)
}

// withPartsBefore returns the context of an attempt for a batch that so many more parts precede.
func withPartsBefore(ctx context.Context, parts int) context.Context {
	attempt := AttemptOf(ctx)
	if parts == 0 || attempt.MessageID == "" {
		return ctx
	}
	attempt.Before += parts
	return attempt.In(ctx)
}
