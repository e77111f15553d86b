package flow

import "errors"

// A step may make a response to the sender of the message. The worker keeps the first one until the core has it sent or discarded.
//
// A response is an acknowledgement: its sender will not send the message again. So it is sent only after a commit, either that of the
// service which has made it, or that of the end of the message. No later master runs that service again, with another result than the
// sender has got.

var errNobodyToAnswer = errors.New("no sender waits for its reply")

// hasResponse reports whether a sender waits, and a step has made a response for it.
func (m *Message) hasResponse() bool { return m.origin.open && m.facts.Responded }

// discardResponse makes room for another response.
func (m *Message) discardResponse() {
	if m.origin.responded = false; m.facts.Responded {
		m.facts.Responded = false
		m.emit(DiscardResponse{})
	}
}

// acknowledgement returns what the sender of a message gets at its end. The response of an on-error takes the place of the failure.
func (m *Message) acknowledgement(o Outcome) Acknowledge {
	if m.hasResponse() && (o.Kind == OnError || o.Kind == Done && m.origin.senderError == nil) {
		return Acknowledge{Response: true}
	}
	return Acknowledge{SenderError: m.policy.explain(m.origin.senderError)}
}

// respondsEarly reports whether the response is sent as soon as the result of the current service is committed. It is not if a part has
// failed, because the sender has to get that failure.
func (s serving) respondsEarly() bool {
	return s.hasResponse() && s.policy.Source.EarlyResponse && s.origin.senderError == nil
}

// respond sends the response and continues with the next step. From now on the engine has to finish the message.
func (s serving) respond() {
	s.emit(ForgetOriginal{}) // an operator's retry must not run this service again either
	s.await(Acknowledge{Response: true}, func(Event) {
		s.origin.open, s.origin.owned = false, true
		s.advance()
	})
}
