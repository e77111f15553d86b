package ledger

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster/idtag"
	"github.com/understudy-ha/understudy/internal/cluster/reserve"
)

// window is the dedupe window: a queue of finished ids for each workflow. Until an id expires, these rules decide whether it is kept, with
// N for Limits.DedupeCount:
//
//   - The newest N ids of all workflows are kept, because a takeover causes redeliveries of these.
//   - A workflow has at most N ids, and all workflows together at most 2N.
//   - Room is made by the workflow that has the most ids, so a fast workflow does not displace the ids of a slow one.
//   - A workflow with idtag.Rule.Preferred makes room only after the others. Those keep an equal part of a reserve even then, because a
//     source may repeat the last messages of a slow workflow.
//
// Ids with a tag do not count towards the 2N, so other workflows never displace them. rules.go decides about age, and has an exception
// for workflows that wait at the limit.
type window struct {
	limits Limits
	ids    map[string]int64 // id -> time of its last Done
	// elsewhere is the set of ids that another node finished. It is usually nil.
	elsewhere map[string]bool
	// receipts maps an id to its receipt, if it has one.
	receipts map[string]string
	// queues are sorted by workflow, and none is empty.
	queues []*queue
	// added counts the ids that were ever added, and length those in the queues. bytes is the approximate size of these in a snapshot.
	added         uint64
	length, bytes int
	// tagged counts the ids in the queues that have a tag.
	tagged  int
	aliases *aliases
	// rules are by workflow. restoring is set while a snapshot is read, in which a rule may follow its ids.
	rules     map[string]idtag.Rule
	restoring bool
	// latest is the workflow of the id that was added last.
	latest string
	// nextExpiry is at most the expiry of the first id of each queue.
	nextExpiry int64
}

// queue has the ids of one workflow.
type queue struct {
	workflow string
	// blocks list the ids in the order they were added; an id that was finished again is listed again. No block is empty. Snapshots share
	// their arrays, so an id is never overwritten.
	blocks [][]numbered
	length int
	// text has the newest ids, and room for the next ones.
	text strings.Builder
	// newest has the attributes of the id that was added last.
	newest *attributes
	// details is the size of the details of the receipts.
	details int
	// reach is how long the id that left last was remembered, if it left for lack of room; otherwise 0.
	reach time.Duration
	// spare is how many of the oldest ids window.countSpare has already counted.
	spare int
	// preferred is that of the workflow's rule.
	preferred bool
}

// blockIDs is the length from which a block is not enlarged. One array for all ids would have to be copied to free the oldest.
const blockIDs = 512

// textBytes is the most memory that several ids share.
const textBytes = 32 << 10

// keep returns a copy of an id that shares its memory with its neighbours in the queue, which leave at about the same time. With one object
// for each id, the garbage collector would spend most of its time on the window.
func (q *queue) keep(id string) string {
	if q.text.Cap()-q.text.Len() < len(id) {
		q.text.Reset()
		q.text.Grow(max(len(id), min(len(id)*q.length/8, textBytes)))
	}
	start := q.text.Len()
	q.text.WriteString(id)
	return q.text.String()[start:]
}

func (q *queue) len() int          { return q.length }
func (q *queue) oldest() *numbered { return &q.blocks[0][0] }

func (q *queue) push(id numbered) {
	if n := len(q.blocks); n == 0 || len(q.blocks[n-1]) >= blockIDs {
		q.blocks = append(q.blocks, make([]numbered, 0, min(q.length, blockIDs)))
	}
	last := &q.blocks[len(q.blocks)-1]
	*last, q.length = append(*last, id), q.length+1
	q.newest = id.attributes
	q.details += detailSize(id.Receipt)
}

func (q *queue) pop() {
	q.spare = max(q.spare-1, 0)
	q.details -= detailSize(q.oldest().Receipt)
	if q.blocks[0], q.length = q.blocks[0][1:], q.length-1; len(q.blocks[0]) == 0 {
		q.blocks = slices.Delete(q.blocks, 0, 1)
	}
}

func newWindow(limits Limits) window {
	return window{limits: limits, aliases: newAliases(), rules: map[string]idtag.Rule{}, ids: make(map[string]int64), receipts: make(map[string]string)}
}

// contains reports whether the id is in the window and has not expired by nowMilli. workflow is "" if it is unknown.
func (w *window) contains(workflow, messageID string, nowMilli int64) bool {
	finished, found := w.ids[messageID]
	return found && !w.idLimits(workflow, w.receipts[messageID]).Expired(finished, nowMilli)
}

// expiry returns the time after which an id expires, if Limits.Clock confirms that.
func (w *window) expiry(id *numbered) int64 {
	return id.UnixMilli + w.idLimits(id.WorkflowID, id.Receipt).DedupeTime.Milliseconds()
}

func (id *numbered) isTagged() bool { return idtag.Of(id.Receipt).Kind != 0 }

// prune drops the ids that have expired by nowMilli.
func (w *window) prune(nowMilli int64) {
	if nowMilli <= w.nextExpiry {
		return
	}
	w.nextExpiry = math.MaxInt64
	for _, q := range slices.Backward(w.queues) { // backwards, because an empty queue is removed
		for q.len() > 0 && w.idLimits(q.workflow, q.oldest().Receipt).Expired(q.oldest().UnixMilli, nowMilli) {
			q.reach = 0
			w.forgetOldest(q)
		}
		if q.len() > 0 {
			w.nextExpiry = min(w.nextExpiry, w.expiry(q.oldest()))
		}
	}
}

// add remembers an id.
func (w *window) add(f Finished) {
	q := w.queueOf(f.WorkflowID)
	f.MessageID = q.keep(f.MessageID)
	w.ids[f.MessageID] = f.UnixMilli
	delete(w.elsewhere, f.MessageID)
	if f.Elsewhere {
		if w.elsewhere == nil {
			w.elsewhere = make(map[string]bool)
		}
		w.elsewhere[f.MessageID] = true
	}
	delete(w.receipts, f.MessageID)
	if f.Receipt != "" {
		w.receipts[f.MessageID] = f.Receipt
	}
	f.WorkflowID, w.latest = q.workflow, q.workflow // all ids of a workflow share one string
	w.added++
	id := newNumbered(f, w.added, q.newest)
	q.push(id)
	w.length, w.bytes, w.nextExpiry = w.length+1, w.bytes+finishedSize(f), min(w.nextExpiry, w.expiry(&id))
	if id.isTagged() {
		w.tagged++
		w.aliases.addFinished(&id)
	}
	w.makeRoom(q, f.UnixMilli)
	if q.details > maxDetails {
		w.dropDetails(q)
	}
}

// makeRoom applies the limits after a queue has grown.
func (w *window) makeRoom(grown *queue, nowMilli int64) {
	for full := w.overfull(grown, nowMilli); full != nil; full = w.overfull(grown, nowMilli) {
		full.reach = time.Duration(max(1, nowMilli-full.oldest().UnixMilli)) * time.Millisecond
		if w.forgetOldest(full); full.len() > 0 {
			w.nextExpiry = min(w.nextExpiry, w.expiry(full.oldest())) // times need not ascend
		}
	}
}

func (w *window) search(workflow string) (index int, found bool) {
	return slices.BinarySearchFunc(w.queues, workflow, func(q *queue, name string) int { return cmp.Compare(q.workflow, name) })
}

func (w *window) queueOf(workflow string) *queue {
	i, found := w.search(workflow)
	if !found {
		w.queues = slices.Insert(w.queues, i, &queue{workflow: workflow, preferred: w.rules[workflow].Preferred})
	}
	return w.queues[i]
}

// overfull returns the queue that has to drop an id after one was added to grown; nil if there is room.
func (w *window) overfull(grown *queue, nowMilli int64) *queue {
	count := max(w.limits.DedupeCount, 0)
	if grown.len() > count && w.mayForgetOldest(grown, nowMilli) {
		return grown
	}
	if w.length-w.tagged-count <= count {
		return nil
	}
	var longest, longestOrdinary *queue
	for _, q := range w.queues {
		if mayShrink := w.added-q.oldest().number >= uint64(count) && !q.oldest().isTagged(); !mayShrink {
			continue
		}
		longest = longer(longest, q)
		if !q.preferred {
			longestOrdinary = longer(longestOrdinary, q)
		}
	}
	if longestOrdinary != nil && int64(longestOrdinary.len()) > reserve.Size(2*int64(count))/int64(len(w.queues)) {
		return longestOrdinary
	}
	return longest
}

// longer prefers a, which may be nil.
func longer(a, b *queue) *queue {
	if a == nil || b.len() > a.len() {
		return b
	}
	return a
}

func (w *window) forgetOldest(q *queue) {
	oldest := q.oldest()
	if w.ids[oldest.MessageID] == oldest.UnixMilli { // otherwise the id was finished again later
		delete(w.ids, oldest.MessageID)
		delete(w.elsewhere, oldest.MessageID)
		delete(w.receipts, oldest.MessageID)
	}
	if oldest.isTagged() {
		w.tagged--
		w.aliases.removeFinished(oldest)
	}
	w.length, w.bytes = w.length-1, w.bytes-finishedSize(oldest.finished())
	if q.pop(); q.len() == 0 {
		w.queues = slices.DeleteFunc(w.queues, func(other *queue) bool { return other == q })
	}
}

// remembered is the content of a window at one moment.
type remembered [][]numbered

func (w *window) remembered() remembered {
	var all remembered
	for _, q := range w.queues {
		all = append(all, q.blocks...)
	}
	return all
}

// inOrder returns the ids in the order in which they were added.
func (r remembered) inOrder() (all []*numbered) {
	for _, ids := range r {
		for i := range ids {
			all = append(all, &ids[i])
		}
	}
	slices.SortFunc(all, func(a, b *numbered) int { return cmp.Compare(a.number, b.number) })
	return all
}

// Shares is the number of ids that the dedupe window has of each workflow. They are the newest ones of that workflow.
type Shares map[string]int

func (w *window) shares() *Shares {
	shares := make(Shares, len(w.queues))
	for _, q := range w.queues {
		shares[q.workflow] = q.len()
	}
	return &shares
}

// FinishedReach returns, for each workflow whose ids leave the dedupe window before they expire, how long the last of them was remembered.
func (t *Table) FinishedReach() map[string]time.Duration {
	reach := map[string]time.Duration{}
	for _, q := range t.finished.queues {
		if q.reach > 0 && q.workflow != "" {
			reach[q.workflow] = q.reach
		}
	}
	return reach
}
