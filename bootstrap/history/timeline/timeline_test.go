package timeline_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// record parses "TERM KIND@SECOND ...". A kind may be an outcome, or "rebuilt". Every step takes one second.
func record(text string) *historyv1.Record {
	words := strings.Fields(text)
	r := &historyv1.Record{MessageId: "m", Term: words[0]}
	if _, r.Node, _ = strings.Cut(r.Term, ":"); r.Node == "" {
		r.Node, r.Term = r.Term, ""
	}
	for _, word := range words[1:] {
		e := &historyv1.Event{TookNanos: 1e9}
		_, _ = fmt.Sscanf(strings.Replace(word, "@", " ", 1), "%s %d", &e.Kind, &e.UnixNano)
		switch e.UnixNano *= 1e9; {
		case e.Kind == "rebuilt":
			e.Kind, e.Rebuilt = "received", true
		case slices.Contains(timeline.Outcomes(), e.Kind):
			e.Kind, e.Outcome = "end", e.Kind
		}
		r.Events, r.UnixNano = append(r.Events, e), e.UnixNano
	}
	return r
}

func TestMerge(t *testing.T) {
	for name, c := range map[string]struct {
		records         []string
		outcome, events string
	}{
		"takeover by a node whose clock is behind": {
			[]string{"9:a received@10 started@11", "10:b rebuilt@10 resumed@5 produce@6 delivered@7"},
			"delivered", "a/received a/started b/resumed b/produce b/end",
		},
		"the first record is missing": {
			[]string{"2:b rebuilt@1 resumed@5", "3:c rebuilt@1 resumed@9"}, "in-flight", "/received b/resumed c/resumed",
		},
		"redelivered to the successor": {
			[]string{"2:b received@5 rebuilt@1 resumed@5 filtered@6"}, "filtered", "/received b/received b/resumed b/end",
		},
		"a slow step": {[]string{"a received@1 started@2", "a produce@3 delivered@3"}, "delivered", "a/received a/produce a/end"},
		"a repeat":    {[]string{"a received@1 delivered@2", "b received@3 repeat@3"}, "delivered", "a/received a/end b/received b/end"},
		"a repeat that a stopping node returns": {
			[]string{"a received@1 delivered@2", "a received@3 returned@3"}, "delivered", "a/received a/end a/received a/end",
		},
		"a repeat without the record of the end": {
			[]string{"1:a received@1 started@2", "2:b received@3 repeat@3"}, "repeat", "a/received a/started b/received b/end",
		},
		"a retry under way": {
			[]string{"1:a received@1 failed@2", "1:a operator@3", "1:a rebuilt@1 resumed@4"}, "in-flight", "a/received a/end a/operator a/resumed",
		},
		"split by the first master": {
			[]string{"1:a received@1 split@2", "2:b resumed@3 delivered@4"}, "partial", "a/received a/split b/resumed b/end",
		},
	} {
		for _, reversed := range []bool{false, true} {
			var records []*historyv1.Record
			for _, text := range c.records {
				records = append(records, record(text))
			}
			if reversed {
				slices.Reverse(records)
			}
			summary, events := timeline.Merge(records)
			var got []string
			for _, e := range events {
				got = append(got, e.Node+"/"+e.Kind)
			}
			if summary.Outcome != c.outcome || strings.Join(got, " ") != c.events {
				t.Errorf("%s: %s with %v, want %s with %s", name, summary.Outcome, got, c.outcome, c.events)
			}
		}
	}
}

func TestUncertainKeysOnlyFillGaps(t *testing.T) {
	key := func(name, value string) *historyv1.Key { return &historyv1.Key{Name: name, Values: []string{value}} }
	summary, _ := timeline.Merge([]*historyv1.Record{
		{Keys: []*historyv1.Key{key("order", "4711")}},
		{Keys: []*historyv1.Key{key("order", "changed by a service"), key("customer", "7")}, KeysUncertain: true},
	})
	if k := summary.Keys; len(k) != 2 || !timeline.HasKey(k, "customer", "7") || !slices.Equal(k[1].Values, []string{"4711"}) {
		t.Errorf("keys: %v", k)
	}
}

func TestRefusedKeysAreNotThoseOfTheMessage(t *testing.T) {
	delivery := func(text string, received int64, order string) *historyv1.Record {
		r := record(text)
		r.ReceivedUnixNano, r.Keys = received, []*historyv1.Key{{Name: "order", Values: []string{order}}}
		return r
	}
	refusal := record("a refused@4")
	refusal.ReceivedUnixNano = 3
	summary, events := timeline.Merge([]*historyv1.Record{delivery("a received@1 delivered@2", 1, "A"), delivery("a received@3", 3, "B"), refusal})
	if !timeline.HasKey(summary.Keys, "order", "A") || timeline.HasKey(summary.Keys, "order", "B") || !strings.Contains(events[3].Detail, "order=B") {
		t.Errorf("the message is %v, with %v", summary, events)
	}
	if alone, _ := timeline.Merge([]*historyv1.Record{delivery("a received@3 refused@4", 3, "B")}); !timeline.HasKey(alone.Keys, "order", "B") {
		t.Errorf("without the first message it is %v", alone)
	}
}

// A node finds an edit in the files that it has written for an operator, and again after a restart.
func TestEachEditIsShownOnce(t *testing.T) {
	var records []*historyv1.Record
	for _, e := range []struct {
		operator string
		second   int64
	}{{timeline.FileEditor, 10}, {"alice", 11}, {"bob", 12}, {timeline.FileEditor, 60}, {timeline.FileEditor, 60}, {timeline.FileEditor, 90}} {
		r := record(fmt.Sprint("1:a operator@", e.second))
		r.Events[0].Action, r.Events[0].Operator = timeline.ActionEdit, e.operator
		records = append(records, r)
	}
	_, events := timeline.Merge(records)
	var seconds []int64
	for _, e := range events {
		seconds = append(seconds, e.UnixNano/1e9)
	}
	if want := []int64{11, 12, 60, 90}; !slices.Equal(seconds, want) {
		t.Errorf("edits at %v, want %v", seconds, want)
	}
}
