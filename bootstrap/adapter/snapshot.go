package adapter

import (
	"errors"
	"fmt"
)

// snapshot is a message at one moment: either encoded, or the batches themselves, which the message copies before it changes them. The
// zero value is empty. A snapshot never changes, so it may be kept any number of times.
type snapshot struct {
	encoded []byte
	batches []Batch
}

// none reports whether the snapshot is empty.
func (s *snapshot) none() bool { return s.encoded == nil && s.batches == nil }

// size is that of the encoded message, 0 if it has not been encoded.
func (s *snapshot) size() int { return len(s.encoded) }

// encodes says whether messages are encoded after each step: for the mirror, or for figures that have their size.
func (l *loop) encodes() bool { return !l.run.Unmirrored || l.workflow.cfg.Metrics.Slices > 0 }

// needsSnapshot reports whether a message may have to go back to where it was before a step. A message that just returns to its source
// when it fails does not.
func (l *loop) needsSnapshot(m *message) bool {
	return l.workflow.rewinds || m.noRedelivery || m.retry != nil || m.resumed
}

// mayRewind says whether messages of the workflow may have to go back, whatever becomes of them: to be tried again, to be
// given to an on-error as they were, or because no source has them.
func (w *workflow) mayRewind() bool {
	if w.cfg.Retry.Services || w.source.earlyAck || len(w.errorPolicy.handlers) > 0 || w.joinpoint.messageHook != nil || w.producer != nil && w.producer.messageHook != nil {
		return true
	}
	for i := range w.services {
		if w.services[i].messageHook != nil {
			return true // an agent's changes must not get into the snapshot
		}
	}
	return false
}

// takeSnapshot returns the message as it is now, or an empty snapshot if none is needed.
func (l *loop) takeSnapshot(m *message) (snapshot, error) {
	switch {
	case l.encodes():
		payload, err := l.marshal(m.batches, m.forms)
		return snapshot{encoded: payload}, err
	case l.needsSnapshot(m):
		m.shared = true
		return snapshot{batches: m.batches}, nil
	}
	return snapshot{}, nil
}

// unshare copies the batches if a snapshot refers to them. It is called before they are changed.
func (m *message) unshare() {
	if !m.shared {
		return
	}
	batches := make([]Batch, len(m.batches))
	for i, b := range m.batches {
		batches[i] = b.Copy()
	}
	m.batches, m.shared = batches, false
}

// encoded returns the snapshot as the mirror would have it; nil if it is empty.
func (l *loop) encoded(s snapshot, forms Forms) ([]byte, error) {
	if s.encoded != nil || s.batches == nil {
		return s.encoded, nil
	}
	return l.marshal(s.batches, forms)
}

// payload returns the encoded message after the last finished service. A message without a snapshot is only asked for it when it has
// passed all services, and the producer changes nothing, so its batches will do. It returns nil, and logs why, if the message cannot be
// encoded.
func (l *loop) payload(m *message) []byte {
	s := m.saved
	if s.none() {
		s.batches = m.batches
	}
	payload, err := l.encoded(s, m.forms)
	if err != nil {
		l.workflow.log.Error("a message cannot be encoded, and begins anew if it is delivered again", "message-id", m.id, "error", err)
		return nil
	}
	return payload
}

// rewind restores the batches as they were after the last finished service.
func (l *loop) rewind(m *message) (err error) {
	defer recovered("decoding of the mirrored message", &err)
	if m.saved.batches != nil {
		m.batches, m.shared = m.saved.batches, true
		return nil
	}
	m.shared = false
	m.batches, err = l.run.adapter.codec.Unmarshal(m.saved.encoded)
	switch {
	case err != nil:
		return fmt.Errorf("the mirrored message cannot be decoded: %w", err)
	case len(m.batches) == 0:
		return errors.New("the mirrored message is empty")
	}
	return nil
}
