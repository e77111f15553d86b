// Package recent remembers the requests without an id that the workflows have received in the last five minutes, so that an equal one can
// be marked as a possible duplicate. It is pure: its caller commits each [Write] to the mirror.
//
// A request takes 9 bytes in a page, which is a memo of the mirror. While a request is in flight, its envelope has its digest too, so the
// page is needed only by the commit that ends the request. One write then covers all requests under way, and none waits for a further commit.
package recent

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// Period is how long a request is remembered.
	Period = 5 * time.Minute
	// Limit is the number of requests that all workflows together remember. The workflow with the most makes room.
	Limit = 500_000
	// MemoPrefix is followed by a text without spaces that no other page has, a space, and the id of a workflow.
	MemoPrefix = "understudy//recent/"
)

// A page begins with its time in Unix seconds. Each entry is a digest, and the seconds since that time.
const (
	headerSize  = 8
	entrySize   = 9
	pageEntries = 64
)

// Requests are those of one term. It is not safe for concurrent use.
type Requests struct {
	term  string
	limit int
	// seen has the latest time of each digest, in Unix seconds.
	seen      map[uint64]int64
	workflows map[string]*workflow
	// entries counts those of all pages, and serial the pages of this term.
	entries, serial int
	added           Version
	// obsolete has the ids of removed pages, and forgotten the latest time that each workflow has lost for lack of room.
	obsolete  []string
	forgotten map[string]int64
}

// Version counts the calls of Add.
type Version uint64

// Latest is above every Version.
const Latest Version = math.MaxUint64

type workflow struct {
	// pages begin with the oldest. open is the one that takes entries, or nil.
	pages   []*page
	open    *page
	unsaved []*page
	entries int
	// saved is the version at the last call of Unsaved.
	saved Version
}

type page struct {
	id   string
	data []byte
	// latest is the time of its latest entry.
	latest int64
	state  pageState
}

type pageState uint8

const (
	pageNew pageState = iota
	pageSent
	// pageInDoubt follows a failed write.
	pageInDoubt
)

func (p *page) began() int64 { return int64(binary.BigEndian.Uint64(p.data)) }
func (p *page) len() int     { return (len(p.data) - headerSize) / entrySize }

func (p *page) all(yield func(digest uint64, at int64) bool) {
	for entry := range slices.Chunk(p.data[headerSize:], entrySize) {
		if !yield(binary.BigEndian.Uint64(entry), p.began()+int64(entry[entrySize-1])) {
			return
		}
	}
}

func (p *page) hasRoomAt(at int64) bool {
	age := at - p.began()
	return p.len() < pageEntries && age >= 0 && age <= math.MaxUint8
}

// New returns the requests of a term. limit is Limit, except in tests.
func New(term string, limit int) *Requests {
	return &Requests{term: term, limit: limit, seen: map[uint64]int64{}, workflows: map[string]*workflow{}, forgotten: map[string]int64{}}
}

func (r *Requests) workflow(id string) *workflow {
	if r.workflows[id] == nil {
		r.workflows[id] = &workflow{}
	}
	return r.workflows[id]
}

// Inherit reads an entry that another master has written, and reports whether it is a page. A damaged page is removed.
func (r *Requests) Inherit(id string, payload []byte) bool {
	rest, isPage := strings.CutPrefix(id, MemoPrefix)
	if !isPage {
		return false
	}
	if len(payload) < headerSize || (len(payload)-headerSize)%entrySize != 0 {
		r.obsolete = append(r.obsolete, id)
		return true
	}
	_, workflowID, _ := strings.Cut(rest, " ")
	w, p := r.workflow(workflowID), &page{id: id, data: slices.Clone(payload), state: pageSent}
	for digest, at := range p.all {
		r.seen[digest], p.latest = max(r.seen[digest], at), max(p.latest, at)
	}
	w.pages, w.entries, r.entries = append(w.pages, p), w.entries+p.len(), r.entries+p.len()
	r.makeRoom()
	return true
}

// Add records a request, whose digest has to cover the id of its workflow. It returns when an equal one arrived last, which may be longer
// ago than Period. Times are rounded up to seconds.
func (r *Requests) Add(workflowID string, digest uint64, now time.Time) (previous time.Time, found bool) {
	r.added++
	at := now.Unix() + 1
	before, found := r.seen[digest]
	if found && before >= at {
		return time.Unix(before, 0), true
	}
	w := r.workflow(workflowID)
	if w.open == nil || !w.open.hasRoomAt(at) {
		r.serial++
		w.open = &page{id: fmt.Sprintf("%s%x-%d %s", MemoPrefix, r.term, r.serial, workflowID), data: binary.BigEndian.AppendUint64(nil, uint64(at))}
		w.pages = append(w.pages, w.open)
	}
	p := w.open
	p.data = append(binary.BigEndian.AppendUint64(p.data, digest), byte(at-p.began()))
	p.latest, r.seen[digest] = max(p.latest, at), at
	w.entries++
	r.entries++
	w.markUnsaved(p)
	r.makeRoom()
	return time.Unix(before, 0), found
}

// Version returns that of the last request.
func (r *Requests) Version() Version { return r.added }

func (w *workflow) markUnsaved(p *page) {
	if !slices.Contains(w.unsaved, p) {
		w.unsaved = append(w.unsaved, p)
	}
}

func (r *Requests) makeRoom() {
	for r.entries > r.limit {
		var largest string
		most := 0
		for id, w := range r.workflows {
			if w.entries > most || w.entries == most && id < largest {
				largest, most = id, w.entries
			}
		}
		w := r.workflows[largest]
		oldest := w.pages[0]
		w.pages[0], w.pages = nil, w.pages[1:]
		r.forgotten[largest] = max(r.forgotten[largest], oldest.latest)
		r.remove(w, oldest)
	}
}

// remove does all but take a page out of workflow.pages.
func (r *Requests) remove(w *workflow, p *page) {
	for digest, at := range p.all {
		if r.seen[digest] == at {
			delete(r.seen, digest)
		}
	}
	if w.open == p {
		w.open = nil
	}
	w.unsaved = slices.DeleteFunc(w.unsaved, func(other *page) bool { return other == p })
	w.entries, r.entries = w.entries-p.len(), r.entries-p.len()
	if p.state != pageNew {
		r.obsolete = append(r.obsolete, p.id)
	}
}

// Expire removes the pages whose requests are all from before cutoff. It returns the ids of the memos that are no longer needed, and the
// workflows that have lost later requests since the last call, for lack of room.
func (r *Requests) Expire(cutoff time.Time) (obsolete, crowded []string) {
	isOld := func(at int64) bool { return time.Unix(at, 0).Before(cutoff) }
	for id, w := range r.workflows {
		w.pages = slices.DeleteFunc(w.pages, func(p *page) bool {
			if isOld(p.latest) {
				r.remove(w, p)
			}
			return isOld(p.latest)
		})
		if len(w.pages) == 0 {
			delete(r.workflows, id)
		}
	}
	if r.entries == 0 {
		r.seen = map[uint64]int64{} // a map does not shrink
	}
	for id, at := range r.forgotten {
		if !isOld(at) {
			crowded = append(crowded, id)
		}
	}
	clear(r.forgotten)
	obsolete, r.obsolete = r.obsolete, nil
	slices.Sort(obsolete)
	slices.Sort(crowded)
	return obsolete, crowded
}

// Write gives the mirror a page. Create is set if the mirror may lack its memo, and Replace if the mirror may have it.
type Write struct {
	ID              string
	Payload         []byte
	Create, Replace bool
}

// Unsaved returns the writes for the requests that were added to a workflow since the last call, unless earlier writes cover its
// requests up to a version. The mirror has to get the writes of all calls in their order.
func (r *Requests) Unsaved(workflowID string, needed Version) (writes []Write) {
	w := r.workflows[workflowID]
	if w == nil || w.saved >= needed {
		return nil
	}
	w.saved = r.added
	for _, p := range w.unsaved {
		payload := slices.Clip(p.data) // entries are only appended
		writes = append(writes, Write{ID: p.id, Payload: payload, Create: p.state != pageSent, Replace: p.state != pageNew})
		p.state = pageSent
	}
	w.unsaved = w.unsaved[:0]
	return writes
}

// Failed makes Unsaved return the page of a write again.
func (r *Requests) Failed(workflowID string, write Write) {
	w := r.workflows[workflowID]
	if w == nil {
		return
	}
	for _, p := range slices.Backward(w.pages) {
		if p.id == write.ID {
			p.state, w.saved = pageInDoubt, 0
			w.markUnsaved(p)
			return
		}
	}
}
