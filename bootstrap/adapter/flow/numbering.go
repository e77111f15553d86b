package flow

import (
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Some parts are identified only by their order; see payload.Ambiguity. If a repeated lookup changes that order, a part gets the key of
// another one, and the receiver drops it. So once a receiver may have such parts, the message keeps them. If it has to start over, it fails
// unless the lookup has the same result.

var errOtherParts = component.Content(errors.New("a lookup has another result than in an earlier attempt, whose parts a receiver may have. " +
	"Only their order identifies these parts, so the receiver could drop a new one as a repeat: check what it has, and send the rest " +
	"under a new id. To prevent this, split in a separate step, before any step with now() or a random value"))

// checkNumbering records the Numbering of a draft. It returns errOtherParts if a receiver may have parts with another one.
func (s serving) checkNumbering(made *payload.Made) error {
	if !s.keys.labelled {
		return nil
	}
	passed, rest := s.policy.Services[:s.at.next+1], s.policy.Services[s.at.next+1:]
	envelope, station := &s.payload.Envelope, s.at.route.Stations[s.at.next].Name
	// A part without an equal one has the number 1 too, which an earlier attempt may have given to another part.
	repeatsSplit := envelope.SentNumbering.SameSplit(record.Numbering{At: station}) && made.Parts > len(made.Failed)
	numbered := made.Numbered || repeatsSplit
	mayDecideOrder := numbered || s.service.Affects && slices.ContainsFunc(rest, varies)
	if mayDecideOrder && !slices.ContainsFunc(passed, varies) { // a later result may differ only in a time or a random value
		s.keys.lookedUp = s.payload.Draft.Fingerprint()
	}
	if !slices.ContainsFunc(passed, func(s Service) bool { return s.Affects }) {
		return nil
	}
	sent := envelope.SentNumbering
	// Changed metadata gets only a warning: the value may be an article, or just the id of a request.
	mayRenumber := sent.At == station && made.Parts > len(made.Failed) && made.Unnamed != sent.Metadata
	// The envelope describes one split: the first with numbered parts, else the first with differing metadata, else the first.
	isFirst := s.numberedAt() < 0
	isFirstNumbered := numbered && (isFirst || envelope.Numbering.Unnamed)
	isFirstDiffering := made.Unnamed.Differing != 0 && !envelope.Numbering.IsAmbiguous()
	switch {
	case isFirstNumbered:
		numbering := record.Numbering{At: station, Lookup: s.keys.lookedUp, Metadata: made.Unnamed}
		if numbering.Contradicts(sent) {
			return errOtherParts
		}
		unchanged := numbering.Lookup != 0 && numbering == sent && splitsComparedContent(passed)
		cannotCompare := repeatsSplit && slices.ContainsFunc(passed, varies) && !unchanged
		mayRenumber = mayRenumber || cannotCompare // a refusal would block every ordinary repeat
		envelope.Numbering = numbering
	case made.IgnoresMetadata && (isFirst || isFirstDiffering):
		// Empty digests are recorded too: the metadata of this attempt may equal the content by coincidence.
		envelope.Numbering = record.Numbering{At: station, Unnamed: true, Metadata: made.Unnamed}
	}
	if mayRenumber {
		s.note(NoteMayRenumber, nil)
	}
	return nil
}

// splitsComparedContent reports whether lookups can influence the last of these services only through the content in Numbering.Lookup.
func splitsComparedContent(passed []Service) bool {
	for i, s := range slices.Backward(passed) {
		if s.Affects {
			return !slices.ContainsFunc(passed[:i], varies)
		}
		if s.ReadsMetadata {
			return false
		}
	}
	return false
}

// numberedAt returns the index of the finished service that Envelope.Numbering describes, or -1.
func (m *Message) numberedAt() int {
	if !m.keys.labelled {
		return -1
	}
	return slices.IndexFunc(m.at.route.Stations[:m.at.next], func(s record.Station) bool { return s.Name == m.payload.Envelope.Numbering.At })
}

// mayHaveSentNumbered reports whether a receiver may have parts that their keys do not identify.
func (m *Message) mayHaveSentNumbered() bool {
	return m.payload.Envelope.Numbering.IsAmbiguous() && m.mayHaveSentSplit()
}

// mayHaveSentSplit reports whether a receiver may have parts that the service of numberedAt has made.
func (m *Message) mayHaveSentSplit() bool {
	split := m.numberedAt()
	if split < 0 {
		return false
	}
	reached := m.policy.Services[split+1 : min(m.at.next+1, len(m.policy.Services))]
	return m.writes.Whole > ports.NotSent || slices.ContainsFunc(reached, Service.changesServer)
}

// sentNumbering returns the Past.SentNumbering for the next attempt.
func (m *Message) sentNumbering() record.Numbering {
	current, earlier := m.payload.Envelope.Numbering, m.keys.past.SentNumbering
	mayBeWeaker := current.Unnamed && earlier.At != "" // a warning must not replace a refusal
	if m.mayHaveSentSplit() && !mayBeWeaker {
		return current
	}
	return earlier
}
