package wire

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
)

// replayWindow is how far a node's datagrams may be reordered, in sequence numbers.
const replayWindow = 1024

// Replay remembers what was received, so that an attacker cannot replay it. It is not safe for concurrent use. It is for clusters with
// keys; without them datagrams can be forged anyway. It holds at most MaxNodes nodes, of some 200 bytes each.
type Replay struct{ nodes map[string]*window }

// window records the sequence numbers received from one incarnation of a node: the highest (0 if none), and a bitmap of the last
// replayWindow numbers.
type window struct {
	boot, highest uint64
	seen          [replayWindow / 64]uint64
}

// NewReplay takes the boots that are known from the disk, by node id: datagrams of a node's earlier boots are refused. Only the latest
// MaxNodes boots are kept.
func NewReplay(boots map[string]uint64) *Replay {
	nodes := slices.SortedFunc(maps.Keys(boots), func(a, b string) int {
		return byLife(b, boots[b], a, boots[a])
	})
	r := &Replay{nodes: make(map[string]*window)}
	for _, node := range nodes[:min(len(nodes), MaxNodes)] {
		r.nodes[node] = &window{boot: boots[node]}
	}
	return r
}

// byLife sorts nodes in eviction order: by boot number, and then by id, so that the order is deterministic.
func byLife(a string, bootA uint64, b string, bootB uint64) int {
	return cmp.Or(cmp.Compare(bootA, bootB), strings.Compare(b, a))
}

// Boots returns the last known boot number of each node, to be saved on disk. The caller owns the map.
func (r *Replay) Boots() map[string]uint64 {
	boots := make(map[string]uint64, len(r.nodes))
	for node, w := range r.nodes {
		boots[node] = w.boot
	}
	return boots
}

// Boot returns the last known boot number of a node, or 0.
func (r *Replay) Boot(node string) uint64 {
	if w := r.nodes[node]; w != nil {
		return w.boot
	}
	return 0
}

// The refusals of Admit.
var (
	errReplayed = &Error{Cause: Replayed, Detail: "it was received before, or is older than the last 1024 of its sender"}
	errOldBoot  = &Error{Cause: OldBoot, Detail: "its sender has been started since"}
	errCrowded  = &Error{Cause: Crowded, Detail: "64 nodes were seen since this one was started, and no more can be remembered"}
)

// Admit records an authenticated datagram, or refuses it as a replay. It refuses a boot number below the sender's latest. Within a boot it
// refuses a sequence number that is repeated, precedes the first one received, or is 1024 or more behind the highest. So a recording from
// before this node's start is useless once the sender has sent a datagram. If MaxNodes are known, a new node evicts the oldest one that is
// known only from the disk, and is refused if there is none. fresh reports a new boot number, which changes Boots. The error is always an
// *Error.
func (r *Replay) Admit(node string, boot, sequence uint64) (fresh bool, err error) {
	w := r.nodes[node]
	if w == nil {
		if !r.makeRoom() {
			return false, errCrowded
		}
		w = &window{}
		// Copy the id, because it may be a slice of the whole datagram.
		r.nodes[strings.Clone(node)] = w
	}
	switch {
	case boot < w.boot:
		return false, errOldBoot
	case boot > w.boot:
		*w = window{boot: boot}
		fresh = true
	}
	switch {
	case sequence == 0: // Sequences begin with 1.
		return fresh, errReplayed
	case w.highest == 0:
		w.begin(sequence)
	case sequence > w.highest:
		w.advance(sequence)
	case w.highest-sequence >= replayWindow || w.has(sequence):
		return fresh, errReplayed
	}
	w.seen[sequence%replayWindow/64] |= 1 << (sequence % 64)
	return fresh, nil
}

// makeRoom evicts a node from which nothing has been received since this start, if the table is full.
func (r *Replay) makeRoom() bool {
	if len(r.nodes) < MaxNodes {
		return true
	}
	oldest := ""
	for node, w := range r.nodes {
		if w.highest == 0 && (oldest == "" || byLife(node, w.boot, oldest, r.nodes[oldest].boot) < 0) {
			oldest = node
		}
	}
	delete(r.nodes, oldest)
	return oldest != ""
}

func (w *window) has(sequence uint64) bool {
	return w.seen[sequence%replayWindow/64]&(1<<(sequence%64)) != 0
}

// begin marks all sequence numbers before the first received one as seen.
func (w *window) begin(sequence uint64) {
	w.highest = sequence
	for i := range w.seen {
		w.seen[i] = math.MaxUint64
	}
}

// advance clears the bits of the window that the new, higher sequence numbers will reuse.
func (w *window) advance(sequence uint64) {
	step := sequence - w.highest
	if step >= replayWindow {
		clear(w.seen[:])
	} else {
		for i := range step { // Not up to sequence itself: that may be the last number there is.
			next := w.highest + 1 + i
			w.seen[next%replayWindow/64] &^= 1 << (next % 64)
		}
	}
	w.highest = sequence
}
