package flow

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
	route      Route
	// affected says that a service with an effect may have got the message.
	affected bool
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
		serving{Message: m, service: &m.policy.Services[m.next]}.run()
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
