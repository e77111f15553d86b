package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// memory is a stream that takes a frame only after the one that it names, and on whose lines much is lost.
type memory struct {
	mu     sync.Mutex // guards the fields below
	random *rand.Rand
	faulty bool
	first  uint64
	frames []*streamlog.Frame
	last   streamlog.Place
	// frame and room are the limits; 0 is for those that make many parts and checkpoints.
	frame int
	room  int64
	// away: the servers do not say where the stream ends.
	away bool
	// more is closed when a frame comes.
	more chan struct{}
}

// line is a node's connection to it.
type line struct{ *memory }

func (m *memory) open(config, string, *slog.Logger) (stream, error) { return line{m}, nil }

var errLine = errors.New("the line is bad")

// fails throws a dice of n sides.
func (m *memory) fails(n int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.faulty && m.random.IntN(n) == 0
}

// travel takes time, sometimes more than anybody waits.
func (m *memory) travel(ctx context.Context) error {
	m.mu.Lock()
	d := time.Duration(m.random.IntN(1000)) * time.Microsecond
	m.mu.Unlock()
	if m.fails(50) {
		d = time.Hour
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l line) end(ctx context.Context) (end, error) {
	if err := l.travel(ctx); err != nil || l.fails(10) {
		return end{}, errors.Join(err, errLine)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.away {
		return end{}, errLine
	}
	return end{Place: l.last, created: time.Unix(1, 0)}, nil
}

func (l line) store(ctx context.Context, f *streamlog.Frame) error {
	if most, _ := l.limits(); len(f.Body) > most {
		return fmt.Errorf("a message has %d bytes, and the most is %d", len(f.Body), most)
	}
	if l.fails(20) {
		return errLine
	}
	if l.fails(20) { // It arrives when nobody expects it any more.
		go func() {
			<-time.After(time.Duration(f.After%7) * time.Second)
			_ = l.put(f)
		}()
		return errLine
	}
	if err := l.travel(ctx); err != nil {
		return err
	}
	err := l.put(f)
	if late := l.travel(ctx); late != nil || l.fails(20) {
		return errors.Join(late, errLine)
	}
	return err
}

func (m *memory) put(f *streamlog.Frame) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f.After != m.last.Sequence {
		return fmt.Errorf("the last message is %d", m.last.Sequence)
	}
	m.frames = append(m.frames, f)
	m.last = streamlog.Place{First: m.first, Sequence: f.Sequence(), Term: f.Term, Restarts: f.Restarts}
	close(m.more)
	m.more = make(chan struct{})
	return nil
}

func (l line) read(ctx context.Context, after uint64, seen func(uint64, *streamlog.Frame)) error {
	for {
		l.mu.Lock()
		var next *streamlog.Frame
		if after = max(after, l.first-1); after < l.last.Sequence {
			next = l.frames[after+1-l.first]
		}
		more := l.more
		l.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case l.fails(200):
			return errLine
		case next != nil:
			after = next.Sequence()
			seen(after, next)
			continue
		}
		select {
		case <-more:
		case <-ctx.Done():
		}
	}
}

func (l line) discard(_ context.Context, before uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ; l.first < before; l.first++ {
		l.frames = l.frames[1:]
	}
	l.last.First = l.first
	return nil
}

func (line) remove(context.Context, uint64) error { return errDenied }

func (l line) limits() (frame int, room int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.frame, 300), cmp.Or(l.room, 8*3000)
}

func (line) about() about { return about{address: "memory:1"} }
func (line) close()       {}

func (line) ask(context.Context, string, []byte) ([]byte, error)    { return nil, errLine }
func (line) questions(ctx context.Context, _ contract.Answer) error { <-ctx.Done(); return nil }

// message is what a worker knows of the message that it works on.
type message struct {
	id string
	// confirmed is the last change that was confirmed, 0 if none was; unsure is the one after it, whose fate is not known.
	confirmed, unsure contract.OpKind
}

// TestLostAnswers: frames and answers are lost or late, and the role goes around while workers work. Whoever leads next finds each message
// where its worker has left it, so that nothing is confirmed to an old master that the new one does not know.
func TestLostAnswers(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { loseAnswers(t, seed) })
		})
	}
}

func loseAnswers(t *testing.T, seed uint64) {
	m := &memory{random: rand.New(rand.NewPCG(seed, 0)), faulty: true, first: 1, more: make(chan struct{})}
	var nodes []*node
	for _, id := range []string{"a", "b", "c"} {
		nodes = append(nodes, join(t, id, m.open))
	}
	var working sync.WaitGroup
	var messages []message
	for number := range uint64(8) {
		master := nodes[(seed+number)%3]
		lead := master.lead(number + 1) // The one before works until it hears of that.
		working.Wait()
		compare(t, messages, lead.Entries)
		for _, e := range lead.Entries {
			master.commit(contract.OpDone, e.MessageID, nil)
		}
		messages = make([]message, 5)
		for i := range messages {
			working.Go(func() { messages[i] = work(master, fmt.Sprint(number, "-", i)) })
		}
		time.Sleep(2 * time.Second)
	}
	for _, n := range nodes {
		n.leave()
	}
	working.Wait()
	time.Sleep(time.Minute) // What is late arrives.
}

// work takes messages through their lives until the node does not lead any more, and returns what is known of the last one.
func work(n *node, prefix string) message {
	for i := 0; ; i++ {
		m := message{id: fmt.Sprint(prefix, "-", i)}
		for _, m.unsure = range []contract.OpKind{contract.OpReceived, contract.OpProducing, contract.OpDone} {
			result, err := n.begin(m.unsure, m.id, make([]byte, i%700))()
			if result == contract.NotLeading {
				return m
			}
			if result != contract.Committed {
				n.t.Errorf("%v of %s: %v, %v", m.unsure, m.id, result, err)
				return m
			}
			m.confirmed = m.unsure
		}
	}
}

// compare holds what a new master has taken over against what the workers of the old one know.
func compare(t *testing.T, messages []message, entries []contract.Entry) {
	t.Helper()
	found := map[string]contract.Entry{}
	for _, e := range entries {
		found[e.MessageID] = e
	}
	for _, m := range messages {
		e, there := found[m.id]
		delete(found, m.id)
		switch {
		case m.confirmed == 0:
		case !there && m.unsure != contract.OpDone:
			t.Errorf("%s is gone, and %v was confirmed", m.id, m.confirmed)
		case there && m.confirmed == contract.OpProducing && !e.PossibleDuplicate:
			t.Errorf("%s is in flight without what was confirmed: %+v", m.id, e)
		}
	}
	for id := range found {
		t.Errorf("%s is in flight, and it was done", id)
	}
}

// TestTogether: a change that another one follows at once is stored with it, so that a takeover finds both or none.
func TestTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &memory{random: rand.New(rand.NewPCG(1, 0)), first: 1, more: make(chan struct{})}
		a := join(t, "a", m.open)
		a.lead(1)
		commit := func(id string, kinds ...contract.OpKind) {
			var settled sync.WaitGroup
			for i, kind := range kinds {
				op := contract.Op{Kind: kind, MessageID: id, WorkflowID: "w", More: i == 0}
				settled.Add(1)
				a.Commit(t.Context(), a.term, op, false, func(result contract.CommitResult, err error) {
					if result != contract.Committed {
						t.Errorf("%v of %s: %v, %v", kind, id, result, err)
					}
					settled.Done()
				})
			}
			settled.Wait()
		}
		before := m.last.Sequence
		commit("both", contract.OpReceived, contract.OpProducing)
		if m.last.Sequence != before+1 {
			t.Errorf("two changes took %d messages of the stream", m.last.Sequence-before)
		}
		commit("alone", contract.OpReceived) // Nothing follows.
		a.leave()
	})
}

// TestIdleMaster: a master that has nothing to write notices that somebody has emptied the stream, and writes down anew what it has.
func TestIdleMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &memory{random: rand.New(rand.NewPCG(1, 0)), first: 1, more: make(chan struct{})}
		a := join(t, "a", m.open)
		a.lead(1)
		a.commit(contract.OpReceived, "m", nil)
		if err := (line{m}).discard(t.Context(), m.last.Sequence+1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(verifyInterval + time.Second)
		for _, away := range []bool{true, false} {
			m.mu.Lock()
			m.away = away
			m.mu.Unlock()
			time.Sleep(verifyInterval + time.Second)
			if status, err := a.Status(t.Context()); err != nil || (status.Fault != "") != away {
				t.Errorf("the servers are away: %v, and the status says %q, %v", away, status.Fault, err)
			}
		}
		a.leave()
		b := join(t, "b", m.open)
		if lead := b.lead(2); len(lead.Entries) != 1 {
			t.Errorf("in flight: %+v", lead.Entries)
		}
		b.leave()
	})
}

// TestLimitsChange: a master goes on when the servers take smaller messages than before, and when an administrator has given the stream more room.
func TestLimitsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &memory{random: rand.New(rand.NewPCG(1, 0)), first: 1, more: make(chan struct{})}
		a := join(t, "a", m.open)
		a.lead(1)
		set := func(frame int, room int64) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.frame, m.room = frame, room
		}
		set(100, 0)
		a.commit(contract.OpReceived, "cut into smaller parts", make([]byte, 250))

		fill := func(prefix string) {
			result := contract.Committed
			for i := 0; i < 1000 && result == contract.Committed; i++ {
				result, _ = a.begin(contract.OpReceived, fmt.Sprint(prefix, i), make([]byte, 250))()
			}
			if result != contract.NoRoom {
				t.Fatal(result)
			}
		}
		fill("first")
		set(100, 8*6000)
		time.Sleep(verifyInterval + time.Second)
		a.commit(contract.OpReceived, "there is room again", nil)
		a.leave()
	})
}
