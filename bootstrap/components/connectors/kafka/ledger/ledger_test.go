package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/ledger"
	"github.com/understudy-ha/understudy/plugins/component"
)

var limits = ledger.Limits{Window: 40, Tail: 3, Markers: 7, MarkerKeys: 9}

// stateTopic has the committed markers.
type stateTopic []ledger.Marker

func (s *stateTopic) commit(t *testing.T, markers []ledger.Marker) {
	t.Helper()
	for _, m := range markers {
		decoded, err := ledger.Decode(m.Encode())
		if err != nil || len(m.Written)+len(m.Doubtful) > limits.MarkerKeys {
			t.Fatalf("marker %+v: %v", m, err)
		}
		*s = append(*s, decoded)
	}
}

// compact removes some of the markers that a later one with the same number replaces.
func (s *stateTopic) compact(random *rand.Rand) {
	var kept stateTopic
	for i, m := range *s {
		if random.IntN(4) == 0 || !slices.ContainsFunc((*s)[i+1:], func(later ledger.Marker) bool { return later.Number == m.Number }) {
			kept = append(kept, m)
		}
	}
	*s = kept
}

func (s *stateTopic) replay(t *testing.T) *ledger.Ledger {
	t.Helper()
	l, complete := ledger.Replay(limits, *s)
	if !complete {
		t.Fatalf("the markers are incomplete: %+v", *s)
	}
	l.Doubt()
	return l
}

// TestHistories: through aborts, lost answers, takeovers and compaction, a ledger has the latest keys and the doubtful ones, has none that
// was not committed, and stays bounded.
func TestHistories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var topic stateTopic
		var committed, aborted, doubtful []ledger.Key
		l, term, newest := topic.replay(t), component.Term{Number: 1, Node: "a"}, component.Term{}
		// unsure is how many keys at the end of committed a crash would leave in doubt.
		unsure := 0
		for step := range 120 {
			keys := make([]ledger.Key, []int{0, 1, 1, 1, 2, 5, 60}[random.IntN(7)])
			for i := range keys {
				keys[i] = ledger.KeyOf("t", fmt.Sprint(step, "/", i))
			}
			markers, fate := l.Append(term, keys), random.IntN(10)
			if fate == 0 {
				aborted = append(aborted, keys...)
			} else {
				topic.commit(t, markers)
				committed, newest = append(committed, keys...), term
				unsure = min(unsure+len(keys), max(limits.Tail, len(keys)))
			}
			switch fate {
			case 0, 1:
				topic.compact(random)
				l, term.Number = topic.replay(t), term.Number+uint64(random.IntN(2))
			case 2:
				l.Doubt()
			}
			if fate <= 2 {
				doubtful, unsure = append(doubtful, committed[len(committed)-unsure:]...), 0
			}

			needed := slices.Concat(committed[max(0, len(committed)-limits.Window):], doubtful[max(0, len(doubtful)-limits.Window):])
			if fate != 0 {
				needed = append(needed, keys...)
			}
			if slices.ContainsFunc(needed, func(key ledger.Key) bool { return !l.Has(key) }) || slices.ContainsFunc(aborted, l.Has) || l.Term() != newest {
				t.Fatalf("seed %d, step %d: the ledger lacks a key, has an aborted one, or has the term %s instead of %s", seed, step, l.Term(), newest)
			}
		}
		if kept := len(slices.DeleteFunc(committed, func(key ledger.Key) bool { return !l.Has(key) })); kept > 3*limits.Window+2*60 {
			t.Fatalf("seed %d: the ledger keeps %d keys", seed, kept)
		}
	}
}

func TestTerms(t *testing.T) {
	t.Parallel()
	l := ledger.New(limits)
	nine, ten := component.Term{Number: 9, Node: "b"}, component.Term{Number: 10, Node: "a"}
	l.Append(ten, nil)
	l.Append(component.Term{}, nil)
	if !l.Refuses(nine) || l.Refuses(ten) || l.Refuses(component.Term{}) {
		t.Errorf("after term %s, only older terms may be refused", l.Term())
	}
}

func TestMissingMarkers(t *testing.T) {
	t.Parallel()
	for _, numbers := range [][]int{{1}, {3, 4}, {0, 2}, {0, 1, 0, 1, 1}} {
		var markers []ledger.Marker
		for _, number := range numbers {
			markers = append(markers, ledger.Marker{Number: number})
		}
		if _, complete := ledger.Replay(limits, markers); complete {
			t.Errorf("the markers %v pass for complete", numbers)
		}
	}
}

// TestStoredForm keeps what clusters have stored readable.
func TestStoredForm(t *testing.T) {
	t.Parallel()
	got, err := ledger.Decode([]byte("3"), []byte(`{"version":1,"term":"7:a","unsure":1,"written":"ETZvIwN1e39TOv7srinVFA=="}`))
	want := ledger.Marker{Number: 3, Term: component.Term{Number: 7, Node: "a"}, Unsure: 1, Written: []ledger.Key{ledger.KeyOf("orders", "17")}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, value := range []string{"", "17", "{}", `{"version":2}`, `{"version":1,"term":"x"}`, `{"version":1,"written":"AAAA"}`, `{"version":1,"unsure":-1}`} {
		if _, err := ledger.Decode([]byte("0"), []byte(value)); err == nil {
			t.Errorf("%s passes for a marker", value)
		}
	}
}
