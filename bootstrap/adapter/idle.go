package adapter

import (
	"maps"
	"slices"
	"sync"
)

// idleMessages are the messages that the mirror or the store has and no worker carries: those that the previous master left and whose
// source will deliver them again, and those that wait for an operator. A delivery of such a message must not be treated as new.
type idleMessages struct {
	mu      sync.Mutex
	entries map[string]idleMessage // guarded by mu
	// undelivered are the messages that were in flight when the run began, and that no source has delivered since. Guarded by mu.
	undelivered map[string]bool
}

// idleMessage is an entry of the mirror that no worker carries, and what it waits for.
type idleMessage struct {
	Entry
	status idleStatus
	// storeOnly says that the failed-message store has the message, and the mirror does not.
	storeOnly bool
	// arrived says that its source has delivered it, and the delivery is on its way to a worker.
	arrived bool
}

// idleStatus says what an idle message waits for, and so what is done when a source delivers it.
type idleStatus uint8

const (
	// notIdle: no idle message has this id.
	notIdle idleStatus = iota
	// idleAwaited: its source is expected to deliver it, again.
	idleAwaited
	// idleHeld: an operator has to decide.
	idleHeld
	// idleStored: it has failed, and is in the failed-message store, or in the mirror on its way there. Its source is not waited for.
	idleStored
	// idleElsewhere is only returned by claim: the message is awaited by another workflow that shares the source.
	idleElsewhere
)

func (s *idleMessages) add(e Entry, status idleStatus) { s.put(idleMessage{Entry: e, status: status}) }

func (s *idleMessages) put(r idleMessage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries == nil {
		s.entries = map[string]idleMessage{}
	}
	s.entries[r.MessageID] = r
}

// begin notes what was in flight when the run began.
func (s *idleMessages) begin(entries []Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.undelivered = make(map[string]bool, len(entries))
	for _, e := range entries {
		s.undelivered[e.MessageID] = true
	}
}

// isUndelivered reports whether a message was in flight when the run began, and no source has delivered it since. It may be replayed and
// done by now: the mirror knows its id, and would take a file with another id for a new message.
func (s *idleMessages) isUndelivered(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.undelivered[id]
}

// arrive notes that a source has delivered a message, so that it is not replayed from the mirror before a worker has the delivery.
func (s *idleMessages) arrive(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.undelivered, id)
	if r, ok := s.entries[id]; ok && !r.arrived {
		r.arrived = true
		s.entries[id] = r
	}
}

// isMissing reports whether a message is awaited and has not arrived.
func (s *idleMessages) isMissing(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.entries[id]
	return ok && r.status == idleAwaited && !r.arrived
}

// markDuplicate notes that a receiver may have a message. It reports whether the message is idle.
func (s *idleMessages) markDuplicate(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.entries[id]
	if ok {
		r.PossibleDuplicate = true
		s.entries[id] = r
	}
	return ok
}

// claim returns the status of a delivered message. If the workflow awaits the message, claim removes the entry and returns it. Only the
// workflow that began with a message may continue with it.
func (s *idleMessages) claim(id, workflow string) (Entry, idleStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.entries[id]
	switch {
	case !ok:
		return Entry{}, notIdle
	case r.status == idleStored && r.WorkflowID == workflow:
		return Entry{}, idleStored
	case r.status == idleHeld || r.status == idleStored:
		return Entry{}, idleHeld
	case r.WorkflowID != workflow:
		return Entry{}, idleElsewhere
	}
	delete(s.entries, id)
	return r.Entry, r.status
}

// takeWaiting removes and returns a message that waits for an operator. For any other message the result has only the status.
func (s *idleMessages) takeWaiting(id string) (idleMessage, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.entries[id]
	if !ok || r.status == idleAwaited {
		return idleMessage{status: r.status}, false
	}
	delete(s.entries, id)
	return r, true
}

// takeAny removes and returns a message, whatever it waits for.
func (s *idleMessages) takeAny(id string) (idleMessage, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.entries[id]
	delete(s.entries, id)
	return r, ok
}

// all returns all idle messages.
func (s *idleMessages) all() []idleMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.entries))
}

// statusOf returns the status of a message; notIdle for an unknown id.
func (s *idleMessages) statusOf(id string) idleStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[id].status
}

// receiptOf returns the receipt of a message; "" for an unknown id.
func (s *idleMessages) receiptOf(id string) receipt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return receipt(s.entries[id].Receipt)
}

// payloadOf returns the payload of a message; nil for an unknown id, and for a message that the store has.
func (s *idleMessages) payloadOf(id string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[id].Payload
}

// dropPayload frees the payload of a message that the failed-message store has.
func (s *idleMessages) dropPayload(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, found := s.entries[id]; found && r.status == idleStored {
		r.Payload = nil
		s.entries[id] = r
	}
}

// find returns a message that waits for an operator, and leaves it there.
func (s *idleMessages) find(id string) (idleMessage, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.entries[id]
	return r, ok && r.status != idleAwaited
}

// waiting are the messages that wait for an operator, by their ids.
func (s *idleMessages) waiting() map[string]idleMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[string]idleMessage{}
	for id, r := range s.entries {
		if r.status != idleAwaited {
			found[id] = r
		}
	}
	return found
}

// awaited returns the ids that a workflow's source still has to deliver.
func (s *idleMessages) awaited(workflow string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var ids []string
	for id, r := range s.entries {
		if r.status == idleAwaited && r.WorkflowID == workflow {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
