package flow

import (
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// entry is what the mirror has of a message.
type entry struct {
	stage   stage
	payload mirroredPayload
	// uncommitted says that the result of the last service may not be committed yet.
	uncommitted bool
	// unmarkedRepeat says that the entry was made for a message that a receiver may have from an earlier delivery.
	unmarkedRepeat bool
	// correction is Record.Correction until a service has recorded its result.
	correction int64
	receipt    record.Receipt
}

func entryOf(r *Record) entry {
	e := entry{stage: stageReceived, payload: r.mirrored, correction: r.Correction, receipt: record.Receipt(r.Receipt)}
	if r.State == cluster.EntryProducing {
		e.stage = stageProducing
	}
	if e.correction != 0 {
		e.payload = payloadUnknown
	}
	return e
}

// needsCommit reports whether a produce with this reach has to be recorded first. That commit also covers the results of the services.
// They decide the numbers of the parts, so a window does not spare it for a message with several.
func (e *entry) needsCommit(reach ports.WriteState, multipart bool) bool {
	return e.stage == stageReceived && reach == ports.MaybeSent || e.stage == stageProducing && multipart && e.uncommitted
}

// isResumable reports whether the next master would continue with the message as it is now.
func (e *entry) isResumable() bool { return e.stage.isMirrored() && e.payload != payloadRefused }

// mirroredPayload says whether the mirror has the payload of the last snapshot.
type mirroredPayload uint8

const (
	payloadCurrent mirroredPayload = iota
	payloadUnknown
	// payloadRefused: the mirror has refused it, and has the state after an earlier service.
	payloadRefused
)

// stage is what the mirror has recorded of a message.
type stage uint8

const (
	// stageNew: only its source and its worker have it.
	stageNew stage = iota
	// stageReceived: the mirror has it.
	stageReceived
	// stageProducing: the mirror has recorded that a receiver may get it.
	stageProducing
	// stageEnded: it is done, dropped, stored, held or released. A retry makes a new Message.
	stageEnded
)

// isMirrored reports whether the next master would continue with a message at this stage.
func (s stage) isMirrored() bool { return s == stageReceived || s == stageProducing }

// become moves to a later stage. Any other move is a bug of this package.
func (m *Message) become(next stage) {
	if next <= m.entry.stage {
		m.note(NoteIllegal, fmt.Errorf("stage %d follows stage %d", next, m.entry.stage))
	}
	m.entry.stage = next
}
