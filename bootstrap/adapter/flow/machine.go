package flow

// machine connects one call of Step with the next.
type machine struct {
	facts   Facts
	effects []Effect
	request Request
	// then continues with the result of the request. If interruptible is set, it is not called for Halted and DropOrdered.
	then          func(Event)
	interruptible bool
	// spans are those that have begun and not ended.
	spans Span
}

// await makes a request. If that is interrupted, the message ends and then is not called.
func (m *machine) await(r Request, then func(Event)) {
	m.request, m.then, m.interruptible = r, then, true
}

// awaitAny is await for a continuation that handles interruptions itself.
func (m *machine) awaitAny(r Request, then func(Event)) {
	m.request, m.then, m.interruptible = r, then, false
}

func (m *machine) emit(e Effect) { m.effects = append(m.effects, e) }

func (m *machine) note(kind NoteKind, err error) { m.emit(Note{Kind: kind, Err: err}) }

func (m *machine) begin(b Begin) {
	m.spans |= b.Span
	m.emit(b)
}

// close ends a span if it is open.
func (m *machine) close(c Close) {
	if m.spans&c.Span != 0 {
		m.spans &^= c.Span
		m.emit(c)
	}
}
