package cachesync_test

import (
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// What clients are told, and what each new master takes over, must be as if the table had been in one place and had
// changed one operation after the other. Porcupine looks for such an order, message by message.

// request is what a client asks: an operation on a message, or with read what a new master finds of it.
type request struct {
	id   string
	kind cluster.OpKind
	step string
	read bool
}

// reply is what it was told. A change whose fate nobody knows has none: it may take effect at any time, or never.
type reply struct {
	result   cluster.CommitResult
	known    bool
	inFlight bool   // of a read
	step     string // of a read
}

// stage is all that the table knows of one message, as the model has it.
type stage struct {
	inFlight, done, released bool
	step                     string
}

// follow returns the stages that a request can lead to.
func (s stage) follow(q request, r reply) []stage {
	next, result := s, cluster.Committed
	switch {
	case q.read:
		if s.inFlight == r.inFlight && (!s.inFlight || s.step == r.step) {
			return []stage{s}
		}
		return nil
	case q.kind == cluster.OpReceived && s.done:
		result = cluster.DoneBefore
	case q.kind == cluster.OpReceived && !s.inFlight:
		next = stage{inFlight: true}
	case q.kind == cluster.OpReceived:
	case q.kind == cluster.OpDone && !r.known && s.released: // a former master has finished it, and brings its id when it returns
		next = stage{done: true}
	case !s.inFlight:
		result = cluster.Invalid
	case q.kind == cluster.OpStepped:
		next.step = q.step
	case q.kind == cluster.OpDone:
		next = stage{done: true}
	case q.kind == cluster.OpReleased:
		next = stage{released: true}
	}
	switch {
	case !r.known && next != s:
		return []stage{s, next}
	case !r.known || r.result == result:
		return []stage{next}
	}
	return nil
}

func mirrorModel() porcupine.Model {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{stage{}} },
		Step: func(state, input, output any) []any {
			var next []any
			for _, s := range state.(stage).follow(input.(request), output.(reply)) {
				next = append(next, s)
			}
			return next
		},
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			byID := make(map[string][]porcupine.Operation)
			for _, o := range history {
				id := o.Input.(request).id
				byID[id] = append(byID[id], o)
			}
			parts := make([][]porcupine.Operation, 0, len(byID))
			for _, part := range byID {
				parts = append(parts, part)
			}
			return parts
		},
	}
	return model.ToModel()
}

// story is a cluster under one fault at a time, with clients whose history is kept.
type story struct {
	*world

	mu      sync.Mutex // guards what follows
	stamp   int64
	history []porcupine.Operation
	client  int
	steps   int
}

// begin notes that a request has been made, and returns what notes its reply.
func (s *story) begin(q request) func(reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stamp++
	s.client++
	at := len(s.history)
	s.history = append(s.history, porcupine.Operation{ClientId: s.client, Input: q, Output: reply{}, Call: s.stamp, Return: math.MaxInt64})
	return func(r reply) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stamp++
		if r.known {
			s.history[at].Output, s.history[at].Return = r, s.stamp
		}
	}
}

// ask lets clients ask the master for a few changes at once, of messages that were not asked for long ago.
func (s *story) ask() {
	kinds := []cluster.OpKind{cluster.OpReceived, cluster.OpReceived, cluster.OpStepped, cluster.OpStepped, cluster.OpDone, cluster.OpReleased}
	for range s.random.IntN(6) {
		if s.random.IntN(3) == 0 {
			s.next++
		}
		q := request{id: fmt.Sprint("m", max(0, s.next-s.random.IntN(3))), kind: kinds[s.random.IntN(len(kinds))]}
		if q.kind == cluster.OpStepped {
			s.steps++
			q.step = fmt.Sprint("s", s.steps)
		}
		s.commit(s.master, s.number, q)
	}
}

// askStale gives a master that others may have left behind a message that nobody else has. Changes that write something
// are all that such a one must not confirm: what writes nothing it answers from its table, and only the host's gate
// keeps anybody from asking.
func (s *story) askStale(p *node, number uint64) {
	s.next++
	s.commit(p, number, request{id: fmt.Sprint("m", s.next), kind: cluster.OpReceived})
	s.next += 3 // nobody asks for it again
}

func (s *story) commit(p *node, number uint64, q request) {
	finish := s.begin(q)
	op := cluster.Op{Kind: q.kind, MessageID: q.id, WorkflowID: "w", Step: q.step}
	p.Commit(term(number, p.id), op, false, func(r cluster.CommitResult, _ error) {
		finish(reply{result: r, known: r != cluster.NotLeading})
	})
}

// takeOver makes a node master, and reads what it finds.
func (s *story) takeOver(p *node) {
	var reads []func(reply)
	var ids []string
	for i := range s.next + 1 {
		id := fmt.Sprint("m", i)
		ids, reads = append(ids, id), append(reads, s.begin(request{id: id, read: true}))
	}
	s.number++
	lead, err := p.Lead(s.t.Context(), term(s.number, p.id))
	if err != nil {
		s.t.Fatalf("%s leads term %d: %v", p.id, s.number, err)
	}
	s.master = p
	found := make(map[string]cluster.Entry, len(lead.Entries))
	for _, e := range lead.Entries {
		found[e.MessageID] = e
	}
	for i, read := range reads {
		e, inFlight := found[ids[i]]
		read(reply{known: true, inFlight: inFlight, step: e.Step})
	}
}

// fault lets one thing happen of which nothing that is committed may suffer.
func (s *story) fault() {
	holders := s.holders()
	switch s.random.IntN(9) {
	case 0, 1: // the master dies, if somebody holds what it holds, and anybody leads next
		if len(holders) < 2 {
			return
		}
		s.kill(s.master)
		p := s.one(func(*node) bool { return true })
		if s.random.IntN(3) == 0 && (len(holders) > 2 || !holders[p.id]) {
			// It dies in the middle of its takeover.
			s.number++
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				_, _ = p.Lead(s.t.Context(), term(s.number, p.id)) // it may succeed before the end
			}()
			time.Sleep(time.Duration(s.random.Int64N(int64(4 * s.delay))))
			s.kill(p)
			<-ended
			p = s.one(func(*node) bool { return true })
		}
		s.takeOver(p)
	case 2: // another one leads, and the master finds out
		if p := s.one(func(p *node) bool { return p != s.master }); p != nil {
			s.takeOver(p)
		}
	case 3: // a standby dies
		if p := s.one(func(p *node) bool { return p != s.master }); p != nil && (len(holders) > 2 || !holders[p.id]) {
			s.kill(p)
		}
	case 4, 5: // a node comes back with nothing
		for _, id := range s.ids {
			if s.nodes[id] == nil {
				s.start(id)
				return
			}
		}
	case 6: // streams break, and what was on its way in them comes late
		s.reset()
	case 7: // the master is parted, and asked all the same, while another one takes over
		if len(holders) > 1 {
			s.part()
		}
	case 8: // a standby lags until it is left out, and comes back
		if p := s.one(func(p *node) bool { return p != s.master }); p != nil {
			s.cut(s.master.id, p.id)
			s.ask()
			time.Sleep(s.config.LagTimeout + s.config.LagTimeout/2)
			s.ask()
			s.heal()
		}
	}
}

// part cuts the master off, lets another node lead before it may go on alone, and heals that.
func (s *story) part() {
	old, number := s.master, s.number
	for _, id := range s.ids {
		if id != old.id {
			s.cut(old.id, id)
		}
	}
	s.askStale(old, number)
	s.takeOver(s.one(func(p *node) bool { return p != old }))
	s.askStale(old, number)
	s.ask()
	s.heal()
	s.pause()
	s.askStale(old, number)
	s.rest()
}

// rest lets streams be dialled again, so that who has everything is known again.
func (s *story) rest() { time.Sleep(s.config.LagTimeout) }

// one returns any living node that fits, or nil.
func (s *story) one(fits func(*node) bool) *node {
	first := s.random.IntN(len(s.ids))
	for i := range s.ids {
		if p := s.nodes[s.ids[(first+i)%len(s.ids)]]; p != nil && fits(p) {
			return p
		}
	}
	return nil
}

// tell runs one schedule and returns its history.
func tell(t *testing.T, seed uint64, broken mutant) (history []porcupine.Operation) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			network: newNetwork(t, seed, func(c *cachesync.Config) {
				c.MessageBytes = 2000
				if broken == forgetDone {
					c.Limits.DedupeCount = 0
				}
			}),
			random: rand.New(rand.NewPCG(seed, 11)), ids: []string{"a", "b", "c", "d"}[:3+seed%2],
		}
		w.mutant, w.late = broken, make(map[[2]string]time.Duration)
		w.stragglers = true
		w.delay = time.Duration(1+w.random.IntN(20)) * time.Millisecond
		if *seedFlag != 0 {
			w.log = func(id string) *slog.Logger { return slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", id) }
		}
		s := &story{world: w}
		defer w.stop()
		for _, id := range w.ids {
			w.start(id)
		}
		s.takeOver(w.nodes["a"])
		for range 40 {
			s.ask()
			w.pause()
			if broken == sound {
				w.agree()
			}
			if w.nodes[w.master.id] == w.master {
				s.fault()
			}
		}
		w.stop() // so that every change has been answered
		history = s.history
	})
	return history
}

// linearizable reports whether a history is, and says which message is not.
func linearizable(t *testing.T, history []porcupine.Operation) bool {
	t.Helper()
	switch porcupine.CheckOperationsTimeout(mirrorModel(), history, time.Minute) {
	case porcupine.Ok:
		return true
	case porcupine.Unknown:
		t.Errorf("a history of %d operations could not be judged in a minute", len(history))
	}
	return false
}

func TestHistoryIsLinearizable(t *testing.T) {
	first, last := uint64(1), seedCount()
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	operations, unknown := 0, 0
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			history := tell(t, seed, sound)
			if !linearizable(t, history) {
				for _, part := range mirrorModel().Partition(history) {
					if linearizable(t, part) {
						continue
					}
					for _, o := range part {
						t.Logf("%6d-%6d %+v -> %+v", o.Call, o.Return, o.Input, o.Output)
					}
				}
				t.Error("no order of these operations explains what the clients were told")
			}
			operations += len(history)
			for _, o := range history {
				if !o.Output.(reply).known {
					unknown++
				}
			}
		})
	}
	t.Logf("%d operations, %d of them of unknown fate", operations, unknown)
}

// Histories of a mirror that breaks a rule cannot be explained.
func TestHistoryNoticesMutations(t *testing.T) {
	onlyInFull(t)
	for _, broken := range []mutant{forgetDone, ackAhead, noPull, acceptOldTerm} {
		t.Run(string(broken), func(t *testing.T) {
			const most = 500
			for seed := uint64(1); seed <= most; seed++ {
				if !linearizable(t, tell(t, seed, broken)) {
					t.Logf("seed %d", seed)
					return
				}
			}
			t.Errorf("%d schedules do not notice it", most)
		})
	}
}
