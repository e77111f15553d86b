package worker

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/replaced"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Books has the replaced.Book of each workflow of a term. A book is opened for the first write that replaces something, so any other
// workflow has none.
type Books struct {
	term *Term
	// clock is the last stamp.
	clock atomic.Int64

	mu sync.Mutex
	// open returns the book of a workflow, and opens it at the first call. Guarded by mu.
	open map[string]func() *book
	// pages has those that the mirror had at the start of the term, until their book is opened. Guarded by mu.
	pages map[string][]replaced.Page
}

// book is the open replaced.Book of a workflow.
type book struct {
	term     *Term
	workflow string
	// floor is above all that the book has inherited, whatever the clocks of earlier masters were.
	floor int64

	mu      sync.Mutex
	content *replaced.Book // guarded by mu
}

// changesPerCommit bounds the changes of a book that are sent together.
const changesPerCommit = 256

func newBooks(t *Term) *Books {
	return &Books{term: t, open: map[string]func() *book{}, pages: map[string][]replaced.Page{}}
}

// Inherit reads the pages among the entries with which the term begins.
func (s *Books) Inherit(entries []ports.Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range entries {
		if workflow, page, is := replaced.ParsePage(&entries[i]); is {
			s.pages[workflow] = append(s.pages[workflow], page)
		}
	}
}

// OpenInherited opens the books with inherited pages, so that the mirror keeps none that no message needs.
func (s *Books) OpenInherited() {
	s.mu.Lock()
	workflows := slices.Sorted(maps.Keys(s.pages))
	s.mu.Unlock()
	for _, workflow := range workflows {
		s.of(workflow)
	}
}

// Verdict returns that of the writes at which a waiting message has failed.
func (s *Books) Verdict(id string) replaced.Verdict {
	w, _ := s.waiter(id)
	return w.Verdict
}

func (s *Books) waiter(id string) (replaced.Waiter, bool) {
	return replaced.ParseWaiter(id, s.term.notes.get(replaced.NoteKey, id))
}

// nextStamp returns the time in nanoseconds, unless that is not above the last stamp.
func (s *Books) nextStamp() int64 { return s.stampFrom(time.Now().UnixNano()) }

func (s *Books) stampFrom(least int64) int64 {
	for {
		last := s.clock.Load()
		if next := max(least, last+1); s.clock.CompareAndSwap(last, next) {
			return next
		}
	}
}

// of returns the book of a workflow, and opens it if need be.
func (s *Books) of(workflow string) *book {
	if open := s.opener(workflow); open != nil {
		return open()
	}
	if s.term.Table.Count(workflow, flow.InStore) > 0 {
		s.term.Table.Complete() // it may call forget, which would wait for a book that is being opened
	}
	s.mu.Lock()
	open := s.open[workflow]
	if open == nil {
		open = sync.OnceValue(func() *book { return s.load(workflow) })
		s.open[workflow] = open
	}
	s.mu.Unlock()
	return open()
}

// opener returns nil if the workflow has no book.
func (s *Books) opener(workflow string) func() *book {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[workflow]
}

// load opens a book. A failed message without a note has not been overtaken by a replacing write yet, so it begins to wait now.
func (s *Books) load(workflow string) *book {
	var failed, noted []replaced.Waiter
	s.term.Table.Each(func(id string, w *inflight.Waiting, _ inflight.Owner) {
		if w != nil && w.WorkflowID == workflow && w.Status == flow.InStore {
			version := replaced.Version{Stamp: w.Received.UnixNano(), ID: id}
			failed = append(failed, replaced.Waiter{Workflow: workflow, Version: version, Ordered: w.Ticket.Value != 0})
		}
	})
	for id, note := range s.term.notes.withKey(replaced.NoteKey) {
		if w, ok := replaced.ParseWaiter(id, note); ok && w.Workflow == workflow {
			noted = append(noted, w)
		}
	}
	s.mu.Lock()
	pages := s.pages[workflow]
	delete(s.pages, workflow)
	s.mu.Unlock()

	b := &book{term: s.term, workflow: workflow, content: replaced.Open(replaced.DefaultLimits, pages, noted)}
	b.edit(func(content *replaced.Book) {
		for _, w := range failed {
			content.Wait(w)
		}
		b.floor = content.Highest() + 1
	})
	s.stampFrom(b.floor)
	return b
}

// forget removes a message that has ended from its book. The note is removed here, because its split-off parts would keep it.
func (s *Books) forget(id string) {
	w, found := s.waiter(id)
	if !found {
		return
	}
	if open := s.opener(w.Workflow); open != nil {
		open().edit(func(content *replaced.Book) { content.Forget(id) })
	}
	s.term.sendMemos(s.term.notes.change(nil, id, replaced.NoteKey, ""))
	s.term.notes.put(id, replaced.NoteKey, "")
}

// edit changes the book, and sends its changes to the mirror without waiting. The commit that ends or holds the message covers them.
func (b *book) edit(change func(*replaced.Book)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(b.content)
	b.term.sendMemos(b.takeChangesLocked())
}

// commit is edit that waits for the mirror, if there are changes.
func (b *book) commit(change func(*replaced.Book)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(b.content)
	ops := b.takeChangesLocked()
	if t, last := b.term, len(ops)-1; last >= 0 && !t.Unmirrored {
		t.sendMemos(ops[:last])
		_, _ = t.Writer(t.Log).Try(t.Work, ops[last]) // if that is halted, so is the message
	}
}

func (b *book) takeChangesLocked() (ops []cluster.Op) {
	for _, c := range b.content.TakeChanges() {
		switch {
		case c.Message != "":
			ops = b.term.notes.change(ops, c.Message, replaced.NoteKey, c.Text)
			b.term.notes.put(c.Message, replaced.NoteKey, c.Text)
			if c.Verdict != (replaced.Verdict{}) {
				b.term.EndPostponement(c.Message)
			}
		case c.Text == "":
			ops = append(ops, ports.Change(cluster.OpReleased, replaced.PageMemo(b.workflow, c.Page)))
		case b.term.Understood() >= component.FormatUniform: // an older master would never remove it
			ops = append(ops, ports.NewMemo(replaced.PageMemo(b.workflow, c.Page), c.Text))
		}
	}
	return ops
}

func (t *Term) sendMemos(ops []cluster.Op) {
	if t.Unmirrored {
		return
	}
	for some := range slices.Chunk(ops, changesPerCommit) {
		_ = t.Writer(t.Log).Send(t.Work, some...) // if that is halted, so is the message
	}
}
