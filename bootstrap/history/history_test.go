package history

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// bubble runs a test in virtual time.
func bubble(t *testing.T, test func(*testing.T, *network)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newNetwork(t)) })
}

func settle(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// TestSearchAgreesWithAList compares random searches, page by page, with a filter over a plain list.
func TestSearchAgreesWithAList(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		type order struct {
			number            int
			workflow, outcome string
			received          int64
		}
		random := rand.New(rand.NewPCG(35, 1))
		nodes := []*History{n.start("a", smallSegments), n.start("b", smallSegments)}
		outcomes := []ports.Outcome{ports.OutcomeDelivered, ports.OutcomeDelivered, ports.OutcomeFiltered, ports.OutcomeFailed, ports.OutcomeInFlight}
		var orders []order
		for number := range 1500 {
			if number%3 != 0 { // some arrive at the same time
				time.Sleep(time.Duration(random.IntN(4000)) * time.Microsecond)
			}
			o := order{number, fmt.Sprint("w", random.IntN(3)), string(outcomes[random.IntN(len(outcomes))]), time.Now().UnixNano()}
			trail := receive(nodes[random.IntN(2)], number, o.workflow)
			if o.outcome != string(ports.OutcomeInFlight) {
				time.AfterFunc(time.Duration(random.IntN(50))*time.Millisecond, func() { finish(trail, ports.Outcome(o.outcome)) })
			}
			orders = append(orders, o)
		}
		settle(time.Second)
		n.stop("b")
		nodes[1] = n.start("b", smallSegments) // it reads its index files
		slices.SortFunc(orders, func(a, b order) int {
			return place{b.received, orderID(b.number)}.compare(place{a.received, orderID(a.number)})
		})
		for range 60 {
			pick := func() order { return orders[random.IntN(len(orders))] }
			q, sought := &historyv1.SearchHistoryRequest{Limit: uint32(20 + random.IntN(400))}, pick()
			conditions := []func(){
				func() { q.Workflow = sought.workflow }, func() { q.Outcome = sought.outcome },
				func() { q.SinceUnixNano = pick().received }, func() { q.UntilUnixNano = pick().received },
			}
			for _, add := range conditions {
				if random.IntN(2) == 0 {
					add()
				}
			}
			one := true
			switch random.IntN(10) {
			case 0:
				q.Keys = []string{fmt.Sprint("order=", sought.number)}
			case 1:
				q.File = fmt.Sprintf("po-%d.xml", sought.number)
			case 2:
				q.Text = fmt.Sprint(sought.number)
			case 3:
				q.Ids = []string{orderID(sought.number), "unknown"}
			default:
				one = false
			}
			var want []string
			for _, o := range orders {
				if (q.Workflow == "" || q.Workflow == o.workflow) && (q.Outcome == "" || q.Outcome == o.outcome) && (!one || o == sought) &&
					o.received >= q.SinceUnixNano && (q.UntilUnixNano == 0 || o.received < q.UntilUnixNano) {
					want = append(want, orderID(o.number))
				}
			}
			if got, warnings := findAll(t, nodes[random.IntN(2)], q); !slices.Equal(got, want) || len(warnings) > 0 {
				t.Fatalf("%v: found %d messages with warnings %q, want %d", q, len(got), warnings, len(want))
			}
		}
		if got, _ := findAll(t, nodes[0], &historyv1.SearchHistoryRequest{Text: "7", Match: "exact", WithoutKeys: true}); len(got) > 0 {
			t.Error("a search without keys has matched a key")
		}
	})
}

func TestInvalidSearches(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		for _, q := range []*historyv1.SearchHistoryRequest{{Limit: 1001}, {Outcome: "done"}, {Keys: []string{"4711"}}, {Cursor: "?"}} {
			if _, err := h.Search(t.Context(), q); !errors.Is(err, ErrInvalid) {
				t.Errorf("%v: %v", q, err)
			}
		}
	})
}

func TestEndlessRetriesAreSampled(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		trail := receive(h, 1, "orders")
		for range 250 {
			produce(trail, errors.New("the login hunter2 is refused"))
			time.Sleep(time.Second)
		}
		produce(trail, nil)
		finish(trail, ports.OutcomeDelivered)
		shown, _, err := h.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(1)})
		must(t, err)
		var attempts []uint32
		for _, e := range shown.Events[1 : len(shown.Events)-1] {
			if attempts = append(attempts, e.Attempt); e.Kind != "produce" || strings.Contains(e.Error, "hunter2") {
				t.Errorf("event %v", e)
			}
		}
		if len(attempts) != 23 || !slices.Equal(attempts[19:], []uint32{20, 100, 200, 251}) || shown.Message.Answer != "HTTP 200" || shown.Message.Error != "" {
			t.Errorf("attempts %v of %v", attempts, shown.Message)
		}
	})
}

func TestRecordsSurviveTheLossOfTheirNode(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		a, b := n.start("a"), n.start("b")
		settle(idleInterval + time.Second)
		payload := make([]byte, 3<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(payload)
		receive(a, 0, "orders").Keep(payload)
		for number := 1; number < 500; number++ {
			deliver(a, number)
		}
		settle(writeInterval + sendInterval)
		if got := len(stored(b)); got != 500 {
			t.Fatalf("the standby has %d messages without a query, want 500", got)
		}
		n.stop("a")
		must(t, os.RemoveAll(filepath.Join(n.dir, "a")))
		deliver(b, 500)
		a = n.start("a")
		settle(2*idleInterval + time.Second)
		n.stop("b")
		_, kept, err := a.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(0), Payload: true})
		if must(t, err); count(t, a) != 501 || !bytes.Equal(kept, payload) {
			t.Errorf("the new node has %d messages and %d bytes of payload", count(t, a), len(kept))
		}
	})
}

func TestWorkerThatOnlyAsks(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		a, b := n.start("a"), n.start("b")
		worker := New(a.options)
		worker.options.Dir, worker.options.Node, worker.options.Cluster = t.TempDir(), "worker", link{n, "b"} // it reaches a, and nobody lists it
		worker.Start(t.Context())
		deliver(worker, 1)
		worker.Stop(t.Context())
		if count(t, b) != 1 {
			t.Error("the record of the worker has not reached the other node")
		}
	})
}

func TestErasureIsNotUndone(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		a, b, c := n.start("a"), n.start("b"), n.start("c")
		for number := range 10 {
			deliver(a, number)
		}
		receive(a, 4, "orders").Keep([]byte("the address of a customer"))
		finish(a.Open(ports.Subject{MessageID: "part", Workflow: "orders", Parent: orderID(4)}), ports.OutcomeFailed)
		if count(t, b) != 11 || count(t, c) != 11 {
			t.Fatal("the records have not been copied")
		}
		// Only c knows that another message has the key. The others have a record of it without keys.
		n.stop("a")
		n.stop("b")
		c.Open(ports.Subject{MessageID: "late", Workflow: "orders"}).Describe(ports.Description{Keys: []ports.Key{{Name: "order", Values: []string{"4"}}}})
		n.stop("c")
		a, b = n.start("a"), n.start("b")
		finish(a.Open(ports.Subject{MessageID: "late", Workflow: "orders"}), ports.OutcomeDelivered)
		settle(time.Second)

		erased, err := b.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "order=4", Who: "alice"})
		if must(t, err); erased.Messages != 2 || len(erased.Warnings) != 1 || !strings.Contains(erased.Warnings[0], "node c") {
			t.Errorf("the erasure reports %v", erased)
		}
		if ids := stored(a); ids[orderID(4)] || ids["part"] {
			t.Errorf("a has confirmed the erasure, and has %v", ids)
		}
		n.stop("a")
		n.stop("b")
		a, b, c = n.start("a"), n.start("b"), n.start("c")
		settle(10 * time.Second)
		for _, h := range []*History{a, b, c, n.start("d")} {
			if got := count(t, h); got != 9 || len(stored(h)) != 9 {
				t.Errorf("%s finds %d messages and stores %v, want 9", h.options.Node, got, stored(h))
			}
		}
		deliver(a, 4)
		if count(t, c) != 10 {
			t.Error("a later message with the erased key is not recorded")
		}
	})
}

func TestLimits(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		limits := func(o *Options) { o.MaxSize, o.MaxAge = 128<<10, time.Minute }
		a := n.start("a", limits)
		n.start("b")
		for number := range 4000 {
			if deliver(a, number); number%40 == 0 {
				if settle(50 * time.Millisecond); n.sizeOfA() > 128<<10 {
					t.Fatalf("the history has %d bytes", n.sizeOfA())
				}
			}
		}
		n.stop("a")
		a = n.start("a", limits)
		ids, _ := findAll(t, a, &historyv1.SearchHistoryRequest{Limit: maxLimit})
		if len(ids) < 500 || len(ids) > 3000 || !slices.Contains(ids, orderID(3999)) || slices.Contains(ids, orderID(0)) {
			t.Errorf("%d messages are left; want the newest, and none fetched again", len(ids))
		}
		if settle(time.Minute + time.Second); count(t, a) != 0 {
			t.Error("expired messages are found")
		}
		if settle(15 * time.Second); n.sizeOfA() > 1024 {
			t.Errorf("%d bytes are left after the records have expired", n.sizeOfA())
		}
	})
}

func TestNoGrowthOnANearlyFullDisk(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a", smallSegments, func(o *Options) { o.LowSpace = func() bool { return true } })
		for number := range 5000 {
			if deliver(h, number); number%100 == 0 {
				settle(writeInterval)
			}
		}
		if _, _, err := h.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(4999)}); err != nil || n.sizeOfA() > 4*(64<<10) {
			t.Errorf("%d bytes, and the last message: %v", n.sizeOfA(), err)
		}
	})
}

func TestLossesAreReported(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		obstacle := filepath.Join(n.dir, "a")
		must(t, os.WriteFile(obstacle, nil, 0o600))
		a, b := n.start("a", func(o *Options) { o.MaxQueued = 64 << 10 }), n.start("b")
		for number := range 1000 { // it overflows the queue, and the rest cannot be written
			deliver(a, number)
		}
		settle(time.Second)
		if problem := a.Problem(); !strings.Contains(problem, "cannot be opened") || !strings.Contains(problem, "events could not be recorded") {
			t.Errorf("problem: %q", problem)
		}
		must(t, os.Remove(obstacle))
		settle(maintenanceInterval)
		deliver(a, 1000)
		ids, warnings := findAll(t, b, &historyv1.SearchHistoryRequest{})
		if len(ids) != 1 || len(warnings) != 1 || !strings.Contains(warnings[0], "node a could not record") {
			t.Errorf("found %q with warnings %q", ids, warnings)
		}
		if settle(lossShownFor); a.Problem() != "" || a.queue.weight.Load() != 0 {
			t.Errorf("problem %q, and %d bytes queued", a.Problem(), a.queue.weight.Load())
		}
	})
}

func TestDamagedFiles(t *testing.T) {
	flip := func(at func(size int) int) func([]byte) []byte {
		return func(data []byte) []byte {
			data[at(len(data))] ^= 0xff
			return data
		}
	}
	cases := map[string]struct {
		suffix string
		damage func([]byte) []byte
		// lost is how many blocks of each file may be lost.
		lost int
	}{
		"torn segment":     {".log", func(data []byte) []byte { return data[:len(data)-7] }, 1},
		"block":            {".log", flip(func(size int) int { return size / 2 }), 1},
		"length of block":  {".log", flip(func(int) int { return 7 }), 1},
		"postings":         {".idx", flip(func(int) int { return 100 }), 0},
		"summary of index": {".idx", flip(func(size int) int { return size - 20 }), 0},
		"empty index":      {".idx", func([]byte) []byte { return nil }, 0},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, n *network) {
				const orders, perBlock = 800, 20
				h := n.start("a", smallSegments)
				for number := range orders {
					if deliver(h, number); number%perBlock == perBlock-1 {
						h.writer.flush(t.Context())
					}
				}
				settle(time.Second)
				n.stop("a")
				files, _ := filepath.Glob(filepath.Join(n.dir, "a", "*"+c.suffix))
				for _, file := range files {
					data, err := os.ReadFile(file)
					must(t, errors.Join(err, os.WriteFile(file, c.damage(data), 0o600)))
				}
				h = n.start("a", smallSegments)
				deliver(h, orders)
				count(t, h) // it meets the damage
				settle(maintenanceInterval)
				ids, warnings := findAll(t, h, &historyv1.SearchHistoryRequest{Workflow: "orders", Limit: maxLimit})
				if len(files) == 0 || len(ids) < orders+1-c.lost*perBlock*len(files) || len(warnings) > 0 {
					t.Errorf("after damage to %d files, %d messages are left; warnings: %q", len(files), len(ids), warnings)
				}
			})
		})
	}
}

func TestUnknownMessageNamesTheUnreachableNode(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	deliver(n.start("a"), 1)
	n.stop("a")
	_, _, err := n.start("b").Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(1)})
	if !errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), "node a is unreachable") {
		t.Errorf("got %v", err)
	}
}

func TestReceptionInARunWaitsForItsEnd(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		master := n.start("a")
		receiveInRun := func(number int) ports.Trail {
			trail := master.Open(ports.Subject{MessageID: orderID(number), Workflow: "orders", Term: "1:a", InRun: true})
			trail.Add(ports.Event{Kind: ports.EventReceived, Step: "consumer", Parts: 1})
			return trail
		}
		isWritten := func() bool { return master.queue.weight.Load() == 0 }
		quick := receiveInRun(1)
		settle(maxRunDelay / 2)
		if isWritten() {
			t.Error("the reception was written at once")
		}
		finish(quick, ports.OutcomeDelivered)
		settle(3 * writeInterval)
		if !isWritten() {
			t.Error("the end has waited too")
		}
		receiveInRun(2)
		settle(2 * maxRunDelay)
		if !isWritten() {
			t.Error("a message that does not end is never written")
		}
		receiveInRun(3)
		for number, want := range map[int]ports.Outcome{1: ports.OutcomeDelivered, 2: ports.OutcomeInFlight, 3: ports.OutcomeInFlight} {
			shown, _, err := master.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(number)})
			must(t, err)
			if shown.Message.Outcome != string(want) {
				t.Errorf("message %d is %s, want %s", number, shown.Message.Outcome, want)
			}
		}
	})
}
