package adapter

import (
	"fmt"
	"strconv"
	"strings"
)

// metaFirstAttempt is the metadata in which a split-off part keeps its firstAttempt, in the mirror and in the failed-message store.
const metaFirstAttempt = "first-attempt"

// firstAttempt is the identity under which a step got a part before the part failed and became a separate message. The step's receiver
// may have the part under a key that it derived from this identity, so every later attempt of that step presents the same one.
type firstAttempt struct {
	// step is the id of the service or producer. messageID is that of the parent message, or of its batch.
	step, messageID string
	// index counts from 0. For a producer it is the part's place in a batch of total parts; for a service, Attempt.Before.
	index, total int
}

func (f firstAttempt) String() string {
	return fmt.Sprintf("%s %d %d %s", f.step, f.index, f.total, f.messageID)
}

// firstAttemptOf returns the firstAttempt of a resumed message, or nil if the message is not a split-off part that has one.
func firstAttemptOf(id string, batches []Batch) *firstAttempt {
	parent := partForm.FindStringSubmatch(id)
	if parent == nil || len(batches) == 0 {
		return nil
	}
	fields := strings.SplitN(batches[0].Meta(metaFirstAttempt), " ", 4)
	if len(fields) != 4 || !strings.HasPrefix(fields[3], parent[1]) {
		return nil
	}
	index, badIndex := strconv.ParseUint(fields[1], 10, 31)
	total, badTotal := strconv.ParseUint(fields[2], 10, 31)
	if badIndex != nil || badTotal != nil {
		return nil
	}
	return &firstAttempt{step: fields[0], messageID: fields[3], index: int(index), total: int(total)}
}

// repeatsAt reports whether the message is a split-off part that is back at the step which failed it. If a new service has split the
// part since, its pieces cannot share one key, and the last one that is left keeps its own.
func (m *message) repeatsAt(step string) bool {
	return m.firstAttempt != nil && m.firstAttempt.step == step && m.isWhole() && len(m.batches) == 1 && m.batches[0].Parts() == 1
}

// producedPart returns a part of the batch that is being produced, marked with the identity that the producer got.
func (m *message) producedPart(i int, producer string) Batch {
	batch := m.batches[m.delivered]
	index, total := batch.Place(i)
	part := batch.Part(i)
	part.SetMeta(metaFirstAttempt, firstAttempt{producer, batchID(m.id, m.delivered+1, m.forms), index, total}.String())
	return part
}

// identify gives the batch that is produced next the id and the place from which receivers derive its key. An on-error gets a split-off
// part under the part's own id.
func (m *message) identify(b Batch, producer string, toOnError bool) {
	id := batchID(m.id, m.delivered+1, m.forms)
	switch {
	case !toOnError && m.repeatsAt(producer):
		id = m.firstAttempt.messageID
		b.SetPlace(m.firstAttempt.index, m.firstAttempt.total)
	case toOnError && m.firstAttempt != nil && b.Parts() == 1:
		b.SetPlace(0, 1)
	}
	b.SetMeta(MetaMessageID, id)
}
