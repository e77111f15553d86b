package flow

import (
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// position is how far a message has come through the services.
type position struct {
	// step is the id of the last service that has finished, next the index of the one after it.
	step string
	next int
	// sizes has the number of parts of each batch, before any were produced.
	sizes []int
	// multipart says that the message has had more than one part.
	multipart bool
	// replayed says that services may have got the message before it was resumed; served, that the next service has got it since.
	replayed, served bool
	mirrored         mirroredPayload
	// uncommitted says that the result of the last service may not be committed yet.
	uncommitted bool
	// correction is Record.Correction until a service has recorded its result.
	correction int64
	// forms are those that the cluster wrote when the message arrived. They decide the ids of its batches to the end.
	forms ports.Forms
}

// mirroredPayload says whether the mirror has the payload of the last snapshot.
type mirroredPayload uint8

const (
	payloadCurrent mirroredPayload = iota
	payloadUnknown
	// payloadRefused: the mirror has refused it, and has the state after an earlier service.
	payloadRefused
)

// work begins the steps of a message that the mirror has.
func (m *Message) work() {
	m.begin(Begin{Span: SpanWork})
	if m.facts.Blocked != nil {
		m.conclude(Outcome{Kind: Left, Err: m.facts.Blocked})
		return
	}
	m.advance()
}

// advance makes the next step.
func (m *Message) advance() {
	switch {
	case m.fault != nil:
		m.fail(&Failure{Step: m.policy.Consumer, Err: m.fault})
	case len(m.sizes) == 0:
		m.finish(Outcome{Kind: Done})
	case m.next < len(m.policy.Services):
		m.serve(0)
	case m.policy.Agents:
		m.await(Consult{From: m.batch}, func(e Event) {
			if e.Result == Failed {
				m.fail(failureOf(m.policy.Producer, e.Err))
				return
			}
			m.deliver()
		})
	default:
		m.deliver()
	}
}

func (m *Message) service() *Service { return &m.policy.Services[m.next] }

// attempt returns what the next service may pass to its receiver, so that the receiver recognises a repeat.
func (m *Message) attempt() ports.Attempt {
	s := m.service()
	a := ports.Attempt{MessageID: m.id, Step: s.ID, Repeated: m.replayed || m.served}
	if m.repeatsAt(s.ID) {
		a.MessageID, a.Before = m.first.MessageID, m.first.Index
	}
	return a
}

// serve runs the next service. try is the number of retries so far.
func (m *Message) serve(try int) {
	m.beginTrial(m.service().ID)
	m.await(Serve{Service: m.next, Attempt: m.attempt()}, func(e Event) {
		if e.Result == OK {
			m.served = true
			m.review(e.Made, try)
			return
		}
		f := failureOf(m.service().ID, e.Err)
		m.served = m.served || !f.ByAgent
		m.serviceFailed(f, try)
	})
}

// serviceFailed repeats the service as long as that may help.
func (m *Message) serviceFailed(f *Failure, try int) {
	m.close(Close{Span: SpanTrial})
	if !m.responded {
		m.discardResponse()
	}
	if !m.policy.ShouldRetry(f, try, m.isPersistent()) {
		m.fail(f)
		return
	}
	m.pauseBeforeRetry(f, try, m.mayLeave(), func() { m.rewind(func() { m.serve(try + 1) }) })
}

func (m *Message) pauseBeforeRetry(f *Failure, try int, mayLeave bool, then func()) {
	m.note(NoteError, f)
	m.await(Pause{Kind: BeforeRetry, Err: f, Try: try, MayLeave: mayLeave}, func(Event) { then() })
}

// rewind restores the payload as the last finished service left it. A message that cannot be restored is held.
func (m *Message) rewind(then func()) {
	m.await(Rewind{}, func(e Event) {
		if e.Result == Failed {
			m.hold(e.Err.Error())
			return
		}
		m.sizes, m.numbers = e.Content.Sizes, nil
		then()
	})
}

// review decides about the draft of a service: which parts are left out, whether the message has failed as a whole, and which parts are
// separated from it.
func (m *Message) review(made Made, try int) {
	s := m.service()
	m.multipart = m.multipart || made.Parts > 1
	if known := m.splitOff.upTo(m.next+1, made.Parts); len(known) > 0 {
		m.resize(made.Parts, s)
		m.count(PartRepeated, len(known))
		m.emit(Remove{Batch: Draft, Parts: known})
		m.emit(ForgetOriginal{})
		made.Parts -= len(known)
		made.Failed = slices.DeleteFunc(slices.Clone(made.Failed), func(p FailedPart) bool { return m.splitOff.has(m.next+1, p.Number) })
	}
	if len(made.Failed) > 0 && (!m.splits() || len(made.Failed) == made.Parts && oneKind(made.Failed)) {
		m.await(Keep{}, func(e Event) { // an on-error gets the parts as the service left them
			m.sizes = e.Content.Sizes
			m.serviceFailed(&Failure{Step: s.ID, Err: made.Reason()}, try)
		})
		return
	}
	m.resize(made.Parts, s)
	if made.Parts == 0 {
		m.note(NoteFiltered, nil)
	}
	m.separate(made.Failed, 0, try)
}

// oneKind reports whether a retry can help either all failed parts or none.
func oneKind(failed []FailedPart) bool {
	return !slices.ContainsFunc(failed, func(p FailedPart) bool { return ports.IsContent(p.Err) != ports.IsContent(failed[0].Err) })
}

// separate takes the failed parts out of the draft, one after the other. A part for which a retry succeeds keeps its place, and the
// others are split off. partTry counts the retries of the first part, try those of the service as a whole.
func (m *Message) separate(failed []FailedPart, partTry, try int) {
	if len(failed) == 0 {
		m.keep(try)
		return
	}
	s, part := m.service(), &failed[0]
	f := &Failure{Step: s.ID, Err: part.Err}
	if m.policy.ShouldRetry(f, partTry, m.isPersistent()) {
		m.pauseBeforeRetry(f, partTry, m.mayLeave(), func() {
			m.await(ServePart{Service: m.next, Attempt: m.attempt(), Part: *part}, func(e Event) {
				if e.Result == OK {
					m.separate(failed[1:], 0, try)
					return
				}
				part.Err = e.Err
				m.separate(failed, partTry+1, try)
			})
		})
		return
	}
	r := SplitOff{Part: *part, Batch: Draft}
	if !s.Pure {
		r.First = &FirstAttempt{Step: s.ID, MessageID: m.id, Place: Place{Index: part.Index}}
	}
	m.split(r, f, func() {
		m.emit(Remove{Batch: Draft, Parts: []int{part.Number}})
		m.emit(ForgetOriginal{})
		m.separate(failed[1:], 0, try)
	}, func(f *Failure) { m.serviceFailed(f, try) })
}

// keep makes the draft the payload, and records it in the mirror.
func (m *Message) keep(try int) {
	m.await(Keep{}, func(e Event) {
		m.sizes = e.Content.Sizes
		m.resize(sum(m.sizes), m.service())
		if len(m.sizes) == 0 { // the mirror only needs to record that it is done
			m.close(Close{Span: SpanTrial})
			m.advance()
			return
		}
		r := Save{Service: m.next, Whole: m.mirrored != payloadCurrent, Wait: m.service().Checkpoint || m.respondsEarly()}
		m.await(r, func(e Event) { m.saved(e, r.Wait, try) })
	})
}

func (m *Message) saved(e Event, waited bool, try int) {
	s := m.service()
	switch e.Result {
	case Failed:
		m.serviceFailed(failureOf(s.ID, e.Err), try)
		return
	case Refused:
		if m.mirrored = payloadRefused; s.Checkpoint {
			refused := &ports.ContentError{Err: fmt.Errorf("the mirror does not take what it has made: %w", e.Err)}
			m.serviceFailed(failureOf(s.ID, refused), try)
			return
		}
	default:
		m.mirrored = payloadCurrent
		m.finishParts(false)
		if m.correction != 0 {
			m.correction = 0
			m.emit(ForgetCorrection{})
		}
	}
	m.emit(Advance{Step: s.ID})
	m.close(Close{Span: SpanTrial})
	m.step, m.next, m.served, m.uncommitted = s.ID, m.next+1, false, !waited
	// An earlier master began no later service before this checkpoint was committed. A message from the store starts before its checkpoints.
	if s.Checkpoint && (m.order == nil || m.order.Release) {
		m.replayed = false
	}
	if m.responded = m.facts.Responded; waited && m.mirrored == payloadCurrent && m.respondsEarly() {
		m.respond()
		return
	}
	m.advance()
}
