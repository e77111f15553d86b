package baseline_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
)

var seeds = flag.Int("seeds", 150, "the number of runs of TestSimulation")

var anyRemovals = baseline.MaxRemoved{Sends: true, PerMillion: 1_000_000}

// list maps keys to values above 0.
type list map[string]byte

type place string

func (p place) String() string { return string(p) }

// message is a change in the mirror. number is its place among all offers.
type message struct {
	baseline.Change
	number  int
	refused bool
	// tried is set once the receiver may have it, or an operator has begun to deal with it.
	tried bool
}

// mirror is what outlasts a master.
type mirror struct {
	pieces   map[string][]byte
	inFlight []message
	outcomes map[string]baseline.Outcome
}

func (m mirror) clone() mirror {
	return mirror{maps.Clone(m.pieces), slices.Clone(m.inFlight), maps.Clone(m.outcomes)}
}

// world has a source, a receiver, and the masters between them.
type world struct {
	t        *testing.T
	random   *rand.Rand
	faulty   bool
	count    int
	source   list
	receiver list
	// newest is the number of the last delivery of each key. skipped has the keys with a change that was never delivered since.
	newest  map[string]int
	skipped map[string]bool
	// replaced has the keys with a change that a newer one has replaced. That may return to the value that the receiver has.
	replaced map[string]bool
	// split is set while two masters work, or the messages of a backup are replayed. Neither keeps the order.
	split bool
}

func (w *world) fails(oneIn int) bool { return w.faulty && w.random.IntN(oneIn) == 0 }

func (w *world) unique() string {
	w.count++
	return fmt.Sprint(w.count)
}

func (w *world) nextList() list {
	for range w.random.IntN(5) {
		key := fmt.Sprint("k", w.random.IntN(8))
		if w.source[key] = byte(w.random.IntN(3)); w.source[key] == 0 {
			delete(w.source, key)
		}
	}
	return w.source
}

type master struct {
	*world
	mirror
	journal *baseline.Journal
}

// restart is a crash and a takeover.
func (m *master) restart() {
	m.journal = baseline.Load(m.pieces, m.unique())
	m.write(m.journal.Flush())
}

// write returns false if the master has crashed.
func (m *master) write(writes []baseline.Write) bool {
	for _, w := range writes {
		if m.fails(10 + 2*len(writes)) {
			m.restart()
			return false
		}
		if m.pieces[w.Name] = w.Data; w.Data == nil {
			delete(m.pieces, w.Name)
		}
	}
	return true
}

func (m *master) has(id string) bool {
	return slices.ContainsFunc(m.inFlight, func(c message) bool { return c.ID == id })
}

// replace is what the engine does for the failed changes.
func (m *master) replace() {
	isReplaceable := func(id string) bool {
		return slices.ContainsFunc(m.inFlight, func(c message) bool { return c.ID == id && c.refused && !c.tried && !c.Repeats })
	}
	for _, line := range m.journal.Lines() {
		if isReplaceable(line.First) && slices.ContainsFunc(line.Later, m.has) {
			i := slices.IndexFunc(m.inFlight, func(c message) bool { return c.ID == line.First })
			m.journal.NoteUnsent(line.Key, line.First)
			m.replaced[line.Key], m.outcomes[line.First] = true, baseline.Undelivered
			m.inFlight = slices.Delete(m.inFlight, i, i+1)
		}
	}
}

// begin is what the engine does when the turn of a change has come.
func (m *master) begin(c *message) {
	for _, id := range m.journal.Before(c.Key, c.ID) {
		if m.has(id) {
			break
		}
		m.journal.Settle(c.Key, id, m.outcomes[id])
	}
	start := m.journal.Start(c.Key, c.ID, c.Kind)
	c.Kind, c.Repeats = start.Kind, c.Repeats || start.Repeats
}

func (m *master) settle() bool {
	m.replace()
	for again := true; again; {
		again = false
		for key, id := range maps.Collect(m.journal.Pending) {
			if !m.has(id) {
				m.journal.Settle(key, id, m.outcomes[id])
				again = true
			}
		}
	}
	return m.write(m.journal.Flush())
}

// read returns the number of changes.
func (m *master) read(l list) int {
	m.settle()
	reading, broken := m.journal.Read(), m.fails(8)
	var items []baseline.Item
	for _, key := range slices.Sorted(maps.Keys(l)) {
		item := baseline.Item{Key: key, Digest: baseline.Digest{l[key]}}
		if broken && m.fails(2) {
			reading.AddInvalid(key)
		} else if differs, _ := reading.Add(item, place(key)); differs {
			items = append(items, item)
		}
	}
	removals, _ := reading.Judge(anyRemovals, new(int64(0)))
	if slices.ContainsFunc(removals, func(item baseline.Item) bool { return l[item.Key] != 0 }) {
		m.t.Fatalf("%v removes %v", l, removals)
	}
	items = append(items, removals...)
	for batch := range slices.Chunk(items, 3) {
		if !m.send(batch) {
			break
		}
	}
	return len(items)
}

// send returns false after a crash or a stop.
func (m *master) send(batch []baseline.Item) bool {
	var offered []message
	for _, item := range batch {
		c := m.journal.Offer(item, m.unique())
		offered = append(offered, message{Change: c, number: m.count})
	}
	if !m.write(m.journal.Flush()) {
		return false
	}
	for i, c := range offered {
		if crashes, stops := m.fails(15), m.fails(15); crashes || stops {
			for _, unsent := range offered[i:] {
				m.skipped[unsent.Key] = true
				m.journal.Withdraw(unsent.Change)
			}
			if crashes {
				m.restart()
			}
			return false
		}
		if _, finished := m.outcomes[c.ID]; !finished && !m.has(c.ID) {
			m.inFlight = append(m.inFlight, c)
		}
		if m.fails(2) {
			m.work()
		}
	}
	return m.settle()
}

// work lets the receiver or an operator decide about one message.
func (m *master) work() {
	if len(m.inFlight) == 0 {
		return
	}
	i := m.random.IntN(len(m.inFlight))
	outcome := baseline.Undelivered
	if key := m.inFlight[i].Key; m.fails(8) {
		m.skipped[key] = true
	} else {
		i, outcome = slices.IndexFunc(m.inFlight, func(c message) bool { return c.Key == key }), baseline.Delivered
		c := &m.inFlight[i]
		if c.refused && m.faulty && !m.fails(3) { // no operator comes
			return
		}
		m.begin(c)
		c.tried = c.tried || c.refused
		if c.refused = m.fails(4) || c.refused && m.fails(2); c.refused {
			return
		}
		if m.deliver(*c); m.fails(15) { // the answer is lost, and an operator drops the message
			outcome = baseline.Undelivered
		}
	}
	m.outcomes[m.inFlight[i].ID] = outcome
	m.inFlight = slices.Delete(m.inFlight, i, i+1)
}

func (w *world) deliver(c message) {
	value, before := c.Digest[0], w.receiver[c.Key]
	switch isPlain := !c.Repeats && !w.skipped[c.Key]; {
	case w.split:
	case c.number < w.newest[c.Key]:
		w.t.Fatalf("%+v was overtaken", c)
	case isPlain && value == before && !w.replaced[c.Key]:
		w.t.Fatalf("%+v is a repeat without a mark", c)
	case isPlain && c.Kind == baseline.Removed && w.replaced[c.Key]: // its item may never have arrived
	case isPlain && (c.Kind == baseline.Added) != (before == 0):
		w.t.Fatalf("%+v meets the value %d", c, before)
	}
	w.newest[c.Key] = c.number
	if w.receiver[c.Key] = value; c.Kind == baseline.Removed {
		delete(w.receiver, c.Key)
	}
}

func (m *master) drain() {
	for len(m.inFlight) > 0 {
		m.work()
	}
}

func (m *master) live(steps int) {
	for range steps {
		switch m.random.IntN(12) {
		case 0, 1, 2, 3:
			m.read(m.nextList())
		case 4:
			m.restart()
		case 5:
			if m.settle() {
				m.write(m.journal.Compact())
			}
		case 6:
			clear(m.outcomes) // the receipts expire
		default:
			m.work()
		}
	}
}

// restore returns to a backup. Keys that the receiver has got since are then unknown, so the source keeps them for one list.
func (m *master) restore() {
	backup := m.clone()
	m.live(8)
	m.mirror, m.split = backup, true
	m.pieces["doubt"] = []byte{}
	m.restart()
	m.drain()
	m.split, m.faulty = false, false
	for key, value := range m.receiver {
		m.source[key], m.skipped[key] = value, true
	}
	m.read(m.source)
	m.faulty = true
}

// isolate lets a second master work on a copy of the mirror, whose new pieces are adopted afterwards.
func (m *master) isolate() {
	shared, other := m.clone(), &master{world: m.world, mirror: m.clone(), journal: m.journal}
	m.split = true
	m.restart()
	for range m.random.IntN(8) {
		other.live(1)
		m.live(m.random.IntN(2))
	}
	for settled := false; !settled; {
		settled = other.settle()
	}
	for _, name := range slices.Sorted(maps.Keys(other.pieces)) {
		if shared.pieces[name] == nil {
			m.pieces[name] = other.pieces[name]
			if m.journal.Absorb(name, other.pieces[name]); m.fails(3) {
				m.settle()
			}
		}
	}
	m.drain()
	m.split = false
}

func TestSimulation(t *testing.T) {
	for seed := range uint64(*seeds) {
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{t: t, random: rand.New(rand.NewPCG(seed, 1)), source: list{}, receiver: list{}, newest: map[string]int{}, skipped: map[string]bool{}}
			w.replaced = map[string]bool{}
			m := &master{world: w, mirror: mirror{pieces: map[string][]byte{}, outcomes: map[string]baseline.Outcome{}}}
			m.restart()
			for range 4 {
				w.faulty = true
				m.live(w.random.IntN(20))
				if w.fails(4) {
					m.restore()
				} else if w.fails(3) {
					m.isolate()
				}
				m.live(w.random.IntN(5))
				m.requireRecovery()
			}
		})
		if !ok {
			return
		}
	}
}

// requireRecovery checks that one clean list leaves the receiver equal to it, and that its repeat sends nothing.
func (m *master) requireRecovery() {
	m.faulty = false
	m.drain()
	m.read(m.nextList())
	m.drain()
	if !maps.Equal(m.receiver, m.source) {
		m.t.Fatalf("the receiver has %v, and the list %v", m.receiver, m.source)
	}
	m.restart()
	if n, c := m.read(m.source), m.journal.Counts(); n > 0 || c.Keys != len(m.source) || c.Listed != c.Keys || c.Unsure+c.Pending > 0 {
		m.t.Fatalf("the repeat of %v has made %d changes, and leaves %+v", m.source, n, c)
	}
	clear(m.skipped)
	clear(m.replaced)
}
