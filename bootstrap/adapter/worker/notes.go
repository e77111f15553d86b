package worker

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// noteTable has the ports.Notes of the messages of a term. Each note is a mark in the mirror.
type noteTable struct {
	mu        sync.Mutex
	byMessage map[string]map[string]string // guarded by mu
}

func (n *noteTable) put(id, key, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byMessage == nil {
		n.byMessage = map[string]map[string]string{}
	}
	if n.byMessage[id] == nil {
		n.byMessage[id] = map[string]string{}
	}
	if n.byMessage[id][key] = text; text == "" {
		delete(n.byMessage[id], key)
	}
	if len(n.byMessage[id]) == 0 {
		delete(n.byMessage, id)
	}
}

func noteMark(id, key string) string { return ports.NotePrefix + strconv.Quote(id) + key }

// InheritNotes reads the notes among the entries with which the term begins. It returns the ids of finished messages that have left some.
func (t *Term) InheritNotes(entries []ports.Entry) (finished map[string]bool) {
	finished = map[string]bool{}
	for i := range entries {
		if rest, is := strings.CutPrefix(entries[i].MessageID, ports.NotePrefix); is {
			quoted, _ := strconv.QuotedPrefix(rest) // noteMark has written it
			id, _ := strconv.Unquote(quoted)
			t.notes.put(id, rest[len(quoted):], string(entries[i].Payload))
			finished[id] = true
		}
	}
	for i := range entries {
		delete(finished, entries[i].MessageID)
	}
	return finished
}

// ForgetNotes removes the notes of a finished message. The function that it returns, if any, removes them from the mirror.
func (t *Term) ForgetNotes(id string) (release func()) {
	t.notes.mu.Lock()
	defer t.notes.mu.Unlock()
	texts := t.notes.byMessage[id]
	if delete(t.notes.byMessage, id); len(texts) == 0 || t.Unmirrored {
		return nil
	}
	return func() {
		for key := range texts {
			_ = t.Mirror.Release(t.Work, noteMark(id, key)) // the next term removes what is left
		}
	}
}

// endNotes is called when the state machine of a message has ended.
func (t *task) endNotes(outcome flow.Outcome) {
	if kind := outcome.Kind; kind == flow.Done || kind == flow.OnError || kind == flow.Dropped || t.loop.Workflow.Policy.AllNodes {
		if release := t.loop.term.ForgetNotes(t.id); release != nil {
			t.loop.term.Background.Go(release)
		}
	}
}

// messageNotes implements ports.Notes.
type messageNotes struct{ *task }

func (m messageNotes) Get(key string) string {
	table := &m.loop.term.notes
	table.mu.Lock()
	defer table.mu.Unlock()
	return table.byMessage[m.id][key]
}

// Set writes with the context of the workflow: a write that retry.timeout has cut off could leave a note that this node does not know of.
func (m messageNotes) Set(key, text string) (err error) {
	l, mark := m.loop, noteMark(m.id, key)
	switch {
	case l.term.Unmirrored || l.term.Understood() == component.FormatInitial: // 0.1.0 mistakes a mark for a message
	case text == "":
		err = l.writer.Release(l.ctx, mark)
	default:
		err = l.writer.Write(l.ctx, mark, "noted", func(ctx context.Context) error {
			if m.Get(key) != "" {
				return ports.WriteMark(ctx, l.term.Mirror, mark, text)
			}
			entry := cluster.Entry{MessageID: mark, State: cluster.EntryReceived, Payload: []byte(text), Received: time.Now()}
			_, err := l.term.Mirror.Receive(ctx, ports.Entry{Entry: entry})
			return err
		})
	}
	if err == nil {
		l.term.notes.put(m.id, key, text)
	}
	return err
}
