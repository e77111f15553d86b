package netns_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

// sunk is what a receiver that cannot recognise repeats has got.
type sunk struct {
	messages, lost, extra, marked int
	// excused are messages that came twice without a mark when there may have been two masters.
	excused int
	// faults is everything that must not be, concerned the messages of it.
	faults, concerned []string
}

func (s sunk) String() string {
	return fmt.Sprintf("messages=%d lost=%d repeated=%d marked=%d, unmarked from two masters=%d",
		s.messages, s.lost, s.extra, s.marked, s.excused)
}

// countSunk says whether every message came, at most one of its receipts is not marked as a possible duplicate, and no
// fault has had more messages repeated than can have been producing: pool for each mastership that it has ended, and for each
// gate that it has shut for a while: the master itself repeats those when its gate opens again. Two masters, which there can be
// without a quorum, each do what both of them have; that is not held against them.
func countSunk(want map[string]string, receipts []receipt, ordeals []ordeal) sunk {
	s := sunk{messages: len(want)}
	fault := func(name, format string, args ...any) {
		s.faults = append(s.faults, name+" "+fmt.Sprintf(format, args...))
		s.concerned = append(s.concerned, name)
	}
	got := map[string][]receipt{}
	for _, r := range receipts {
		got[r.name] = append(got[r.name], r)
		if r.marked {
			s.marked++
		}
	}
	// repeated are the messages of which a receipt after the first one may be a consequence of a fault; 0 is none.
	repeated := make([]map[string]bool, len(ordeals)+1)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if len(got[name]) == 0 {
			s.lost++
			fault(name, "is lost")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		if _, known := want[name]; !known {
			fault(name, "was never fed")
		}
		plain := 0
		for i, r := range got[name] {
			of := 1 + lastBefore(ordeals, r.at)
			torn := of > 0 && ordeals[of-1].torn
			if i > 0 {
				s.extra++
				if repeated[of] == nil {
					repeated[of] = map[string]bool{}
				}
				repeated[of][name] = true
			}
			if r.marked {
				continue
			}
			if plain++; plain == 2 && torn {
				s.excused++
			} else if plain > 1 && !torn {
				fault(name, "came from %s in term %s without a mark, for the %d. time", r.node, r.term, plain)
			}
		}
	}
	for i, names := range repeated {
		most := 0
		if i > 0 {
			most = pool * max(1, ordeals[i-1].promotions+ordeals[i-1].reopened)
		}
		if len(names) <= most || i > 0 && ordeals[i-1].torn {
			continue
		}
		after := "before the first fault"
		if i > 0 {
			after = "after " + ordeals[i-1].String()
		}
		s.faults = append(s.faults, fmt.Sprintf("%d messages were repeated, and %d can have been producing, %s", len(names), most, after))
		s.concerned = slices.AppendSeq(s.concerned, maps.Keys(names))
	}
	return s
}

// lastBefore is the number of the last fault that struck before a moment, -1 if there was none.
func lastBefore(ordeals []ordeal, at time.Time) int {
	for i, o := range slices.Backward(ordeals) {
		if !o.struck.After(at) {
			return i
		}
	}
	return -1
}

// TestSunkCounted: what TestChaos concludes from the receipts of the sink. Times are in seconds.
func TestSunkCounted(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	get := func(name string, when int, marked bool) receipt {
		return receipt{name: name, at: at(when), marked: marked}
	}
	kill, cut := ordeal{name: "kill", struck: at(10), promotions: 1}, ordeal{name: "cut", struck: at(10), promotions: 1, torn: true}
	lapse := ordeal{name: "lapse", struck: at(10), promotions: 1, reopened: 1}
	var many []receipt
	for i := range pool + 1 {
		name := string(rune('a' + i))
		many = append(many, get(name, 9, false), get(name, 11, true))
	}
	for _, c := range []struct {
		name                 string
		want                 string
		receipts             []receipt
		ordeal               ordeal
		lost, extra, excused int
		faults               int
	}{
		{name: "all once", want: "ab", receipts: []receipt{get("a", 1, false), get("b", 11, false)}, ordeal: kill},
		{name: "lost", want: "ab", receipts: []receipt{get("a", 1, false)}, ordeal: kill, lost: 1, faults: 1},
		{name: "never fed", want: "a", receipts: []receipt{get("a", 1, false), get("b", 1, false)}, ordeal: kill, faults: 1},
		{name: "repeated with a mark", want: "a", receipts: []receipt{get("a", 9, false), get("a", 11, true)}, ordeal: kill, extra: 1},
		{name: "the mark came first", want: "a", receipts: []receipt{get("a", 11, true), get("a", 12, false)}, ordeal: kill, extra: 1},
		{name: "only a mark", want: "a", receipts: []receipt{get("a", 11, true)}, ordeal: kill},
		{name: "repeated without a mark", want: "a", receipts: []receipt{get("a", 9, false), get("a", 11, false)}, ordeal: kill, extra: 1, faults: 1},
		{name: "two masters", want: "a", receipts: []receipt{get("a", 11, false), get("a", 12, false)}, ordeal: cut, extra: 1, excused: 1},
		{name: "repeated for no reason", want: "a", receipts: []receipt{get("a", 1, false), get("a", 2, true)}, ordeal: kill, extra: 1, faults: 1},
		{name: "more than were producing", want: "abcde", receipts: many, ordeal: kill, extra: pool + 1, faults: 1},
		{name: "interrupted twice", want: "abcde", receipts: many, ordeal: lapse, extra: pool + 1},
	} {
		want := map[string]string{}
		for _, name := range c.want {
			want[string(name)] = ""
		}
		s := countSunk(want, c.receipts, []ordeal{c.ordeal})
		if s.lost != c.lost || s.extra != c.extra || s.excused != c.excused || len(s.faults) != c.faults {
			t.Errorf("%s: %v, %q", c.name, s, s.faults)
		}
	}
}
