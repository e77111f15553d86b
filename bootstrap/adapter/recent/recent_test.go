package recent_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/recent"
)

// mirror has the pages by their ids.
type mirror map[string][]byte

func (m mirror) apply(w recent.Write) (accepted bool) {
	_, exists := m[w.ID]
	if !exists && !w.Create {
		return false
	}
	if !exists || w.Replace {
		m[w.ID] = w.Payload
	}
	return true
}

func (m mirror) takeOver(term string, limit int) *recent.Requests {
	r := recent.New(term, limit)
	for _, id := range slices.Sorted(maps.Keys(m)) {
		r.Inherit(id, m[id])
	}
	return r
}

func (m mirror) expire(r *recent.Requests, now time.Time) (crowded []string) {
	obsolete, crowded := r.Expire(now.Add(-recent.Period))
	for _, id := range obsolete {
		delete(m, id)
	}
	return crowded
}

// save repeats the writes for the last request until the mirror has them. A failed write may have arrived.
func (m mirror) save(r *recent.Requests, workflow string, random *rand.Rand) {
	for writes := r.Unsaved(workflow, r.Version()); len(writes) > 0; writes = r.Unsaved(workflow, r.Version()) {
		for _, w := range writes {
			arrived := random.IntN(10) > 0 && m.apply(w)
			if !arrived || random.IntN(10) == 0 {
				r.Failed(workflow, w)
			}
		}
	}
}

func start() time.Time { return time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC) }

// TestSimulation requires that a request is found exactly if an equal one arrived within the period, whichever master got that one. Times
// have a precision of one second.
func TestSimulation(t *testing.T) {
	for seed := range uint64(200) {
		random, m, now := rand.New(rand.NewPCG(seed, 1)), mirror{}, start()
		r, arrived := m.takeOver("0:n", recent.Limit), map[uint64]time.Time{}
		pace := []time.Duration{100 * time.Millisecond, 3 * time.Second, time.Minute}[seed%3]
		for step := range 1000 {
			now = now.Add(time.Duration(random.Int64N(int64(pace))))
			switch random.IntN(100) {
			case 0:
				r = m.takeOver(fmt.Sprintf("%d:n", step+1), recent.Limit)
			case 1, 2, 3:
				m.expire(r, now)
			}
			digest := random.Uint64N(200)
			workflow := fmt.Sprint("w", digest%3)
			previous, found := r.Add(workflow, digest, now)
			m.save(r, workflow, random)
			marked, age := found && now.Sub(previous) <= recent.Period, now.Sub(arrived[digest])
			if age <= recent.Period && !marked || age > recent.Period+time.Second && marked {
				t.Fatalf("seed %d, step %d: marked is %t, and the equal request is %s old", seed, step, marked, age)
			}
			arrived[digest] = now
		}
		if m.expire(r, now.Add(recent.Period+2*time.Second)); len(m) > 0 {
			t.Fatalf("seed %d: the mirror keeps %d pages", seed, len(m))
		}
	}
}

func TestBusyWorkflowMakesRoom(t *testing.T) {
	const limit = 1000
	m, random := mirror{}, rand.New(rand.NewPCG(1, 1))
	r := m.takeOver("1:n", limit)
	r.Add("slow", 0, start())
	for digest := range uint64(20 * limit) {
		r.Add("busy", 1+digest, start())
		m.save(r, "busy", random)
	}
	if crowded := m.expire(r, start()); !slices.Equal(crowded, []string{"busy"}) {
		t.Errorf("these have lost requests: %q", crowded)
	}
	bytes := 0
	for _, page := range m {
		bytes += len(page)
	}
	_, hasSlow := r.Add("slow", 0, start())
	_, hasLatest := r.Add("busy", 20*limit, start())
	_, hasOldest := r.Add("busy", 1, start())
	if !hasSlow || !hasLatest || hasOldest || bytes > 10*limit {
		t.Errorf("slow: %t, latest: %t, oldest: %t, %d bytes in the mirror", hasSlow, hasLatest, hasOldest, bytes)
	}
}

func TestOneWriteCoversTheRequestsUnderWay(t *testing.T) {
	r := recent.New("1:n", recent.Limit)
	add := func(digest uint64) recent.Version {
		r.Add("w", digest, start())
		return r.Version()
	}
	first, second := add(1), add(2)
	forFirst := r.Unsaved("w", first)
	third := add(3)
	if forSecond, forThird := r.Unsaved("w", second), r.Unsaved("w", third); len(forFirst) != 1 || len(forSecond) != 0 || len(forThird) != 1 {
		t.Errorf("the ends of three requests have %d, %d and %d writes", len(forFirst), len(forSecond), len(forThird))
	}
}

func FuzzInherit(f *testing.F) {
	f.Add([]byte{})
	f.Add(make([]byte, 12))
	f.Add(make([]byte, 26))
	f.Fuzz(func(t *testing.T, payload []byte) {
		r := recent.New("2:n", 1)
		r.Inherit(recent.MemoPrefix+"1 w", payload)
		r.Add("w", 1, start())
		if _, found := r.Add("w", 1, start()); !found && len(payload) == 0 {
			t.Error("a damaged page hides later requests")
		}
		r.Expire(start())
	})
}
