// Package counters decides which numbers the counters of a cluster give out. It is pure: its caller commits each [Write] to the mirror.
//
// No number is given twice because of three rules:
//
//   - A number is used only after the mirror has committed a memo with that number or a higher one.
//   - A counter is the maximum of its memos. Each write creates a new memo, so a late write or a returning node cannot lower it.
//   - If the mirror may lack commits, all counters are in doubt, including those without a memo. Each waits until it is raised,
//     or until the mirror has proven to be complete.
package counters

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// MemoPrefix is followed by the name of a counter, a slash, and a text that no other memo has.
const MemoPrefix = "understudy//counter/"

// Max is the highest number. It has 15 digits, so it is exact as a floating-point number.
const Max = 999_999_999_999_999

// ErrWaits is returned for a counter that has to be raised first.
var ErrWaits = errors.New("the counter waits until it is raised")

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// CheckName returns an error unless a counter may have this name.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%.120q is not a name for a counter; use up to 100 letters, digits, dots, hyphens and underscores, "+
			"and begin with a letter or a digit", name)
	}
	return nil
}

// Book has the counters of one term. It is not safe for concurrent use.
type Book struct {
	term     string
	doubt    doubt
	counters map[string]*counter
	// serial makes the ids of memos and doubts unique within the term.
	serial int
}

type counter struct {
	// last is the highest number that may have been given, and inherited the highest that the mirror had when the term began.
	last, inherited uint64
	// given has the numbers that were taken, and committed those of them that a mirror has committed.
	given, committed history
	// raisedIn has the ids of the doubts after which it was raised.
	raisedIn []string
	damaged  bool
	// changes counts the changes of this term, and savedChanges those that the mirror has.
	changes, savedChanges uint64
	// memos has the ids of its memos in the mirror.
	memos []string
}

// stored is the payload of a memo.
type stored struct {
	Last uint64 `json:"last"`
	// Confirmed is the highest number that its writer has seen committed.
	Confirmed uint64 `json:"confirmed,omitempty"`
	RaisedIn  string `json:"raisedIn,omitempty"`
	// Series has the numbers that its writer has seen committed. It is empty in a memo of release 0.8.0.
	Series history `json:"series,omitempty"`
}

// New returns the book of a term, without the memos of earlier terms.
func New(term string) *Book { return &Book{term: term, counters: map[string]*counter{}} }

func (b *Book) counter(name string) *counter {
	if b.counters[name] == nil {
		b.counters[name] = &counter{}
	}
	return b.counters[name]
}

func (b *Book) newID() string {
	b.serial++
	return fmt.Sprintf("%s/%d", b.term, b.serial)
}

// Inherit reads an entry with which the term begins. It ignores entries that are not memos of counters.
func (b *Book) Inherit(id string, payload []byte) {
	if name, memo, found := b.merge(id, payload); found {
		c := b.counters[name]
		c.inherited = c.last
		c.include(memo.Series)
	}
}

// include adds numbers that another master has committed.
func (c *counter) include(committed history) {
	c.given, c.committed = c.given.with(committed...), c.committed.with(committed...)
}

// Adopt reads an entry of a returning node. If that node has committed numbers that this master or a predecessor has given too, it returns them.
func (b *Book) Adopt(id string, payload []byte) (_ Overlap, overlaps bool) {
	name, memo, found := b.merge(id, payload)
	if !found {
		return Overlap{}, false
	}
	c, theirs := b.counters[name], memo.Series
	if len(theirs) == 0 {
		theirs = history{{First: c.inherited + 1, Last: memo.Confirmed}}
	}
	first, last := c.given.overlap(theirs)
	c.include(memo.Series)
	return Overlap{name, first, last}, last != 0
}

func (b *Book) merge(id string, payload []byte) (name string, memo stored, found bool) {
	rest, isMemo := strings.CutPrefix(id, MemoPrefix)
	if !isMemo {
		return "", memo, false
	}
	name, _, _ = strings.Cut(rest, "/")
	c := b.counter(name)
	if json.Unmarshal(payload, &memo) != nil || memo.Last > Max {
		memo, c.damaged = stored{}, true
	}
	c.last = max(c.last, memo.Last)
	c.raisedIn, c.memos = append(c.raisedIn, memo.RaisedIn), append(c.memos, id)
	return name, memo, true
}

// Ticket stands for a change of a counter. The change must have no effect until Unsaved returns no write for it.
type Ticket struct {
	name   string
	change uint64
}

// Take returns the first of count consecutive numbers.
func (b *Book) Take(name string, count uint64) (first uint64, _ Ticket, _ error) {
	if b.Status(name).Waits != "" {
		return 0, Ticket{}, ErrWaits
	}
	c := b.counter(name)
	if count > Max-c.last {
		return 0, Ticket{}, fmt.Errorf("the counter %s has reached its limit of %d; use a counter with another name", name, uint64(Max))
	}
	first = c.last + 1
	c.last += count
	c.given = c.given.with(series{b.term, first, c.last})
	c.changes++
	return first, Ticket{name, c.changes}, nil
}

// Raise sets the next number of a counter, and ends its wait. It refuses a number that may have been given.
func (b *Book) Raise(name string, next uint64) (Ticket, error) {
	if err := CheckName(name); err != nil {
		return Ticket{}, err
	}
	if next > Max {
		return Ticket{}, fmt.Errorf("%d is above the limit of a counter, %d", next, uint64(Max))
	}
	if current := b.Status(name).Next; next < current {
		return Ticket{}, fmt.Errorf("the next number of the counter %s is %d, and a counter cannot be lowered, because it would repeat numbers", name, current)
	}
	c := b.counter(name)
	c.last, c.raisedIn, c.damaged = next-1, []string{b.doubt.ID}, false
	c.changes++
	return Ticket{name, c.changes}, nil
}

// Write creates a memo. Once that is committed, and before a number is used, the caller replaces its payload by Confirmation, and releases the
// memos in Replaces. A memo without the confirmation may never have been committed, so its last numbers do not count as given twice.
type Write struct {
	ID                    string
	Payload, Confirmation []byte
	Replaces              []string

	ticket Ticket
	given  history
}

// Unsaved returns the write that a ticket waits for. It contains all changes of the counter so far. After a failure it may be repeated, or
// given up.
func (b *Book) Unsaved(t Ticket) (_ Write, needed bool) {
	c := b.counter(t.name)
	if c.savedChanges >= t.change {
		return Write{}, false
	}
	memo := stored{Last: c.last, Confirmed: c.committed.last(), Series: c.committed}
	if b.doubt.isLiftedBy(c.raisedIn) {
		memo.RaisedIn = b.doubt.ID
	}
	w := Write{ID: MemoPrefix + t.name + "/" + b.newID(), Replaces: slices.Clone(c.memos), ticket: Ticket{t.name, c.changes}, given: c.given}
	w.Payload, _ = json.Marshal(memo) // it has only numbers and texts
	memo.Confirmed, memo.Series = w.given.last(), w.given
	w.Confirmation, _ = json.Marshal(memo)
	c.memos = append(c.memos, w.ID) // the mirror may get it even if the write fails
	return w, true
}

// Saved records that the mirror has committed a write.
func (b *Book) Saved(w Write) {
	c := b.counter(w.ticket.name)
	c.committed, c.savedChanges = c.committed.with(w.given...), max(c.savedChanges, w.ticket.change)
	c.memos = slices.DeleteFunc(c.memos, func(id string) bool { return slices.Contains(w.Replaces, id) })
}

// Status is the state of a counter.
type Status struct {
	Name string
	Next uint64
	// Waits is why it gives no numbers until it is raised, or "".
	Waits string
	// MaySettle is set if the wait can also end when the mirror becomes complete.
	MaySettle bool
}

// Status also describes a counter that has never been used.
func (b *Book) Status(name string) Status {
	c := b.counters[name]
	if c == nil {
		c = &counter{}
	}
	s := Status{Name: name, Next: c.last + 1}
	if c.damaged {
		s.Waits = "its record in the mirror is damaged"
	} else if b.doubt.ID != "" && !b.doubt.isLiftedBy(c.raisedIn) {
		s.Waits, s.MaySettle = b.doubt.Reason, b.doubt.Previous != nil && strings.HasPrefix(b.doubt.ID, b.term+"/")
	}
	return s
}

// Names returns those of the counters that have been used or raised, in order.
func (b *Book) Names() []string { return slices.Sorted(maps.Keys(b.counters)) }
