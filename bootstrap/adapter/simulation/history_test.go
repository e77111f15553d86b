package simulation_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// history is what has happened in a run, for the invariants.
type history struct {
	// writes are those of this site. rows are what the tables have kept, by key; all of them share one record of keys.
	writes []*write
	rows   map[string]*write
	// incidents are numbered from 0, and that number is the time of the history.
	incidents []incident
	// deployments has the releases that the operator has deployed, from the first on.
	deployments []int
	drops       []*drop
	// filtered has the orders that a filter has removed. corrected has when the mirror should have had the edit of a failed message.
	filtered  map[string]bool
	corrected map[string]moment
	// refusals has the terms in which an on-error has responded to the sender of a message.
	refusals map[string][]cluster.Term
	// starts counts those of the workflow and of terms. repeats has the messages of which a receiver has got a second copy, by the start before the first.
	starts  int
	repeats map[int][]string
	// largestGroup is the most messages that the producer has got in one call.
	largestGroup int
	// records counts the messages that the producer has got in runs.
	records int
	// prefetched counts the calls of services that had a prefetched result.
	prefetched int
	// previewed counts the answers of the agent to calls with several messages.
	previewed int
	// shown has what the agent has seen of each message.
	shown map[string][]string
	// choices counts the operator's answers to refused retries.
	choices map[recovery.Choice]int

	violations []string
	excused    map[excuse]int
}

func newHistory(rows map[string]*write) *history {
	return &history{
		rows: rows, deployments: []int{0}, filtered: map[string]bool{}, corrected: map[string]moment{}, refusals: map[string][]cluster.Term{},
		repeats: map[int][]string{}, choices: map[recovery.Choice]int{}, excused: map[excuse]int{}, shown: map[string][]string{},
	}
}

// onError is the step of a write to the on-error.
const onError = "on-error"

// write is the arrival of an order at the receiver of a service, the producer, a branch or the on-error.
type write struct {
	site, step, receiver, order, trail, stamps string
	master                                     *master
	// name is that of a file.
	key, name string
	format    ports.FormatVersion
	// content is set for the producer.
	content ports.Digest
	// host and release are set for a branch.
	host    string
	release int
	// confirmed says that the engine got the result, kept that the receiver has not recognised it as a duplicate.
	isService, marked, confirmed, kept bool
	// passed says that a producer which cannot remove duplicates has begun another write of the message after it had confirmed this one.
	passed bool
	// splitOff says that the producer got it as a message of its own.
	splitOff bool
	// byWorker says that a workflow on all nodes has made it, and not a retry on the master.
	byWorker bool
	// at is its time. deployments and starts count those before it.
	at, deployments, starts int
}

func (w *write) String() string {
	return fmt.Sprintf("%s at %s as %s, marked %t", w.order, w.step, w.key, w.marked)
}

func confirm(writes []*write) {
	for _, w := range writes {
		w.confirmed = true
	}
}

// passConfirmed is called when such a producer begins a write of a message.
func (h *history) passConfirmed(id string) {
	for _, w := range h.writes {
		sameAttempt := w.starts == h.starts && messageOf(w.order) == id
		if sameAttempt && w.confirmed && w.step == "producer" && !w.splitOff {
			w.passed = true
		}
	}
}

// drop is an operator's order. spared are the failed parts that were split off its message before.
type drop struct {
	id                 string
	spared             []string
	term               cluster.Term
	confirmed, refused bool
}

// fate is something that can happen to a message.
type fate int

const (
	// interrupted: it was under way at a stop or a takeover.
	interrupted fate = iota
	// failed: it was refused, or given up on.
	failed
	// unanswered: the producer or the on-error has failed without a refusal.
	unanswered
	stored
	held
	edited
	// retried: an operator has retried or released it.
	retried
	// returned: its source has got a failure. startedOver: it was delivered again, and the mirror had no entry to continue from.
	returned
	startedOver
	replied
	// forgotten: all nodes have lost the mirror, or were restored from a backup.
	forgotten
	restored
	// unmirrored: a master has read it from a socket, and crashed before the mirror had it.
	unmirrored
)

// moment is a time, by the clock and in the history.
type moment struct {
	time     time.Time
	incident int
}

type incident struct {
	fate    fate
	message string
}

func (h *history) now() int { return len(h.incidents) }

// note records an incident of the message that an order or a part came in.
func (h *history) note(f fate, name string) {
	h.incidents = append(h.incidents, incident{f, messageOf(name)})
}

// since reports whether that message has had one of these fates since a time.
func (h *history) since(at int, name string, fates ...fate) bool {
	id := messageOf(name)
	return slices.ContainsFunc(h.incidents[at:], func(i incident) bool { return i.message == id && slices.Contains(fates, i.fate) })
}

func (h *history) violate(format string, args ...any) {
	h.violations = append(h.violations, fmt.Sprintf(format, args...))
}

// noteStart is called when the workflow starts. Whatever is under way in the mirror has been interrupted.
func (m *master) noteStart() {
	w := m.world
	defer w.call(m, "open")()
	if m.isDead() {
		return
	}
	w.starts++
	m.opened = true
	for _, e := range w.mirror.table.Entries() {
		if !ports.IsMemo(e.MessageID) && e.State != cluster.EntryHeld {
			w.note(interrupted, e.MessageID)
		}
	}
}
