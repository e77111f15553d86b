package worker

import (
	"errors"

	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// loading fills the payload of a task, and collects what the table and the notes record about its message.
type loading struct{ *task }

// load performs flow.Load.
func (t loading) load(r flow.Load) flow.Event {
	load := t.loadDelivery
	if r.FromRecord {
		load = t.loadRecord
	}
	loaded, err := load()
	t.timing.joinTrace()
	t.progress.showBookmark(t.payload)
	if err != nil {
		return failed(err)
	}
	if r.FromRecord {
		if e := t.correctKind(); e.Result != flow.OK {
			return e
		}
	}
	loaded.Writes = t.accepted.load(t.record != nil)
	if t.record != nil || loaded.Earlier != nil {
		loaded.Old = t.loop.term.IsOld(t.payload.Format())
	}
	return flow.Event{Loaded: loaded}
}

func (t loading) loadDelivery() (loaded flow.Loaded, err error) {
	defer ports.Recover("reading of the delivery", &err)
	w, term, d := t.loop.Workflow, t.loop.term, t.delivery
	if d.Batch == nil || d.Reminder {
		return loaded, errors.New("the delivery has no content")
	}
	t.log.findParent(d.Batch) // before the id of the sender is replaced
	d.Batch.SetMeta(ports.MetaMessageID, t.id)
	t.showDelivery()
	w.Credentials.dropUnread(0, d.Batch)

	reception := flow.Reception{
		Digest:      t.digest,
		Amendable:   d.Amendable,
		Redelivered: d.Redelivered,
		Cluster:     term.Cluster(),
		Earlier:     t.earlier(),
		Generated:   isGenerated(t.id),
		Chosen:      t.digest != "" || w.Config.Consumer.MessageID != nil && !w.Policy.Source.Aliases,
		Content:     func() ports.Digest { return record.Combine(payload.DigestsOf(d.Batch)) },
	}
	if reception.Earlier != nil {
		term.setNote(t.id, record.DivertedNote, "")
	}
	reception.HasSplits, _ = term.Table.HasSplits(t.id)
	basis := w.Policy.Identify(&reception, t.facts())

	if r := t.fromRun; r != nil { // the mirror may have that one
		basis = r.plan.Basis(r.occurrence)
	}
	envelope := &t.payload.Envelope
	*envelope = basis.Envelope
	envelope.Requests, envelope.EqualsRecent = t.recent.digests, t.recent.equals
	if component.IsContent(d.Fault) && (!w.Policy.Source.Redelivers || d.Editable != nil) && d.Batch.Unreadable() == nil {
		envelope.Fault = redact.ErrorText(d.Fault)
	}
	if envelope.NotedSends != "" && t.arrival().Redelivered {
		envelope.NotedSends = ""
	}
	recordTicket(t.task, envelope)
	envelope.Trace = receivedTrace(d)
	envelope.Tracked = t.trail.tracked()
	return flow.Loaded{Earlier: reception.Earlier, Exact: basis.Exact}, t.payload.Receive(d.Batch, basis.Format)
}

func isGenerated(id string) bool { return len(id) == 36 && uuid.Validate(id) == nil }

func (t loading) loadRecord() (flow.Loaded, error) {
	w, table := t.loop.Workflow, t.loop.term.Table
	t.progress.setReceived(t.record.Received)
	if t.delivery != nil && t.record.AwaitsRepeat() {
		t.payload.Repeat, _ = t.delivery.Batch.(ports.Repeater)
	}
	edit, err := t.payload.Resume(t.record.Payload, t.record.Step, table.Splits(t.id).Keys())
	if err != nil {
		return flow.Loaded{}, err
	}
	t.setScope()
	envelope, term := &t.payload.Envelope, t.loop.term
	envelope.Written = envelope.Written.Merge(term.Written(t.id, envelope.Choices))
	if t.retry != nil { // the operator has decided
		term.setNote(t.id, record.DivertedNote, "")
	}
	if t.delivery != nil && w.Policy.Source.OffersLatest { // its source still has this version
		term.ConfirmAdopted(t.id)
	}
	if t.retry != nil && edit.Found {
		t.retry.Edited.Store(true)
	}

	at := bookmarkOf(t.payload)
	at.Released = t.retry != nil
	at.Failed = t.retry != nil && t.retry.Order.From == flow.InStore
	if twice := w.Policy.Lookalike(at); twice != "" {
		w.Log.Warn("a message passes "+twice, "message-id", t.id)
	}
	for _, part := range edit.Ignored {
		part.Parent = t.id
		w.Log.Warn("an edited part is left out, because it was split off; correct that message instead", "message-id", part.String())
	}

	notes := t.deploymentNotes()
	return flow.Loaded{
		Earlier:         t.earlier(),
		Exact:           edit.Found,
		UnfinishedParts: table.UnfinishedParts(t.id),
		Writers:         notes.knownWriters(),
		Skipped:         notes.skipped(),
		Unrecorded:      term.Unrecorded(t.id),
		Diverted:        term.notes.get(record.DivertedNote, t.id),
		Thrown:          term.notes.get(record.ThrownNote, t.id),
		Adopted:         term.notes.get(cluster.AdoptedNote, t.id) != "",
	}, nil
}

// bookmarkOf returns the place of a message after its last finished service.
func bookmarkOf(p *payload.Payload) flow.Bookmark {
	return flow.Bookmark{Route: p.Envelope.Route, Step: p.Saved().Step}
}

// RouteOf returns the flow.Bookmark.Route of an encoded message. A damaged envelope is reported when the message is loaded.
func (t *Term) RouteOf(encoded []byte) string {
	e, _ := record.ParseEnvelope(t.Codec.Envelope(encoded))
	return e.Route
}
