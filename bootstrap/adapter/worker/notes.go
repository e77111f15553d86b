package worker

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// noteTable has the ports.Notes of the messages of a term. Each note is a memo in the mirror. A split-off part reads the notes of its
// ancestors until it writes its own, so these are kept until the part has finished too.
type noteTable struct {
	mu        sync.Mutex
	byMessage map[string]noteSet // guarded by mu
	// returns has the time of each record.ReturnNote, by the id of its message. Guarded by mu.
	returns map[string]time.Time
}

// noteSet has the notes of one message by their keys, and the ids of the unfinished messages that read them.
type noteSet struct {
	texts   map[string]string
	readers map[string]bool
}

// lineage returns the id of a message, followed by those of the messages that it was split off.
func lineage(id string) []string { return appendAncestors([]string{id}) }

func appendAncestors(ids []string) []string {
	for {
		part, is := record.ParsePartID(ids[len(ids)-1])
		if !is {
			return ids
		}
		ids = append(ids, part.Parent)
	}
}

// setLocked returns the notes of a message that is about to write one.
func (n *noteTable) setLocked(id string) noteSet {
	if n.byMessage == nil {
		n.byMessage = map[string]noteSet{}
	}
	set, found := n.byMessage[id]
	if !found {
		set = noteSet{map[string]string{}, map[string]bool{}}
	}
	n.byMessage[id], set.readers[id] = set, true
	return set
}

// reserve records that the mirror may have a note from now on, even if its write is interrupted. It reports whether that was so before.
func (n *noteTable) reserve(id, key string) (known bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	texts := n.setLocked(id).texts
	if _, known = texts[key]; !known {
		texts[key] = ""
	}
	return known
}

// change appends the changes of the mirror that set a note.
func (n *noteTable) change(ops []cluster.Op, id, key, text string) []cluster.Op {
	switch memo, known := record.NoteMemo(id, key), n.reserve(id, key); {
	case text == "":
		return append(ops, ports.Change(cluster.OpReleased, memo))
	case known:
		return append(ops, ports.NewMemo(memo, text), ports.Stepped(memo, "written", []byte(text)))
	default:
		return append(ops, ports.NewMemo(memo, text))
	}
}

func (n *noteTable) put(id, key, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	set := n.setLocked(id)
	if set.texts[key] = text; text == "" {
		delete(set.texts, key)
	}
	if len(set.texts) == 0 {
		delete(n.byMessage, id)
	}
}

// get returns the note of the first of these messages that has one.
func (n *noteTable) get(key string, ids ...string) (text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, id := range ids {
		text = cmp.Or(text, n.byMessage[id].texts[key])
	}
	return text
}

// read returns a note of a message, or else of its nearest ancestor that has one.
func (n *noteTable) read(id, key string) string { return n.get(key, lineage(id)...) }

// withKey returns the notes with a key, by the ids of their messages.
func (n *noteTable) withKey(key string) map[string]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	found := map[string]string{}
	for id, set := range n.byMessage {
		if text := set.texts[key]; text != "" {
			found[id] = text
		}
	}
	return found
}

func (n *noteTable) hasAny(id string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.byMessage[id].texts) > 0
}

// keepFor keeps the notes that a message can read until ForgetNotes is called for it.
func (n *noteTable) keepFor(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, owner := range lineage(id) {
		if set, found := n.byMessage[owner]; found {
			set.readers[id] = true
		}
	}
}

// InheritNotes reads the notes among the entries with which the term begins. It returns the ids of finished messages that have left some.
func (t *Term) InheritNotes(entries []ports.Entry) (finished map[string]bool) {
	finished = map[string]bool{}
	for i := range entries {
		if m := record.ParseMemo(entries[i].MessageID); m.Prefix == ports.NotePrefix {
			t.notes.put(m.MessageID, m.Key, string(entries[i].Payload))
			finished[m.MessageID] = true
		}
	}
	for i := range entries {
		delete(finished, entries[i].MessageID)
		t.notes.keepFor(entries[i].MessageID)
	}
	t.inheritReturns(entries, finished)
	return finished
}

// forget removes the notes that only a finished message has read, and returns the changes that remove their memos.
func (n *noteTable) forget(id string) (memos []cluster.Op) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.returns, id)
	for _, owner := range lineage(id) {
		set := n.byMessage[owner]
		if delete(set.readers, id); set.readers != nil && len(set.readers) == 0 {
			delete(n.byMessage, owner)
			for _, key := range slices.Sorted(maps.Keys(set.texts)) {
				memos = append(memos, ports.Change(cluster.OpReleased, record.NoteMemo(owner, key)))
			}
		}
	}
	return memos
}

// ForgetNotes removes the notes that only these finished messages have read. If the mirror keeps any, the next term removes them.
func (t *Term) ForgetNotes(ids ...string) {
	var memos []cluster.Op
	for _, id := range ids {
		t.Books.forget(id)
		t.EndPostponement(id)
		memos = append(memos, t.notes.forget(id)...)
	}
	if len(memos) > 0 {
		t.Mirror.Commit(t.Work, memos)
	}
}

// endNotes is called when the state machine of a message has ended.
func (t *task) endNotes(outcome flow.Outcome) {
	kind := outcome.Kind
	if t.returned || kind == flow.Left && t.earlier() != nil {
		return
	}
	if t.parent != nil && kind == flow.OnError && t.loop.term.notes.get(record.DivertedNote, t.id) != "" { // its entry stays until flow.FinishParts
		return
	}
	forGood := (t.parent != nil || t.anonymous) && (kind == flow.Returned || kind == flow.Repeated)
	forGood = forGood || kind == flow.Repeated && t.claim != nil && t.loop.term.Table.Get(t.id).Status == flow.NotWaiting // its id is finished
	forGood = forGood || errors.Is(outcome.Err, component.ErrTakenBack)
	if forGood || kind == flow.Done || kind == flow.OnError || kind == flow.Dropped || t.loop.Workflow.Policy.AllNodes {
		t.loop.term.Books.forget(t.id)
		t.loop.term.EndPostponement(t.id)
		t.deferred = append(t.deferred, t.loop.term.notes.forget(t.id)...)
	}
}

// messageNotes implements ports.Notes.
type messageNotes struct{ *task }

func (m messageNotes) Get(key string) string {
	return m.loop.term.notes.read(m.id, key)
}

// Set writes with the context of the workflow: a write that retry.timeout has cut off could leave a note that this node does not know of.
func (m messageNotes) Set(key, text string) error {
	if m.owesCommit {
		return m.commitWithNote(key, text)
	}
	return m.loop.setNotes([]ports.Note{{Of: m, Key: key, Text: text}})
}

// offerNote sets a note that the next master can do without, so it does not wait for a mirror that is full.
func (t *Term) offerNote(id, key, text string) {
	if !t.Unmirrored {
		t.offerNotes(t.notes.change(nil, id, key, text))
	}
	t.notes.put(id, key, text)
}

// setNotes implements ports.Group.SetNotes.
func (l *Loop) setNotes(notes []ports.Note) error { return l.term.setNotes(l.ctx, l.writer, notes...) }

func (t *Term) setNotes(ctx context.Context, writer Writer, notes ...ports.Note) error {
	ops, commit := make([]cluster.Op, 0, len(notes)), writer.Try // the mirror may not have a note that is removed
	for _, n := range notes {
		if ops = t.notes.change(ops, n.Of.(messageNotes).id, n.Key, n.Text); n.Text != "" {
			commit = writer.Write
		}
	}
	if !t.Unmirrored {
		if _, err := commit(ctx, ops...); err != nil {
			return err
		}
	}
	for _, n := range notes {
		t.notes.put(n.Of.(messageNotes).id, n.Key, n.Text)
	}
	return nil
}
