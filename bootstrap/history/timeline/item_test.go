package timeline

import (
	"fmt"
	"testing"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestItem(t *testing.T) {
	records := []*historyv1.Record{{
		Keys:     []*historyv1.Key{{Name: "order", Values: []string{"sent", "retried", "mixed", "merged", "open"}}},
		KeyParts: []*historyv1.KeyParts{{Key: "order", Parts: []uint64{1, 2, 3, 4, 5, 6, 7}, Values: []uint32{0, 1, 2, 2, 3, 4, 4}}},
		PartResults: []*historyv1.PartResult{
			{Part: 2, Outcome: "failed", MessageId: "m!1.2"}, {Part: 3, Outcome: "failed", MessageId: "m!1.3"}, {Part: 5, MergedInto: 9},
		},
	}, {
		Node: "next master",
		PartResults: []*historyv1.PartResult{
			{Part: 1, Outcome: "delivered", Answer: "a"}, {Part: 1, Outcome: "delivered", Answer: "b"}, {Part: 3, Outcome: "filtered"},
			{Part: 4, Outcome: "delivered", Answer: "c"}, {Part: 9, Outcome: "delivered", Answer: "d"}, {Part: 6, Outcome: "delivered"},
		},
	}}
	parts := map[string]*historyv1.Summary{"m!1.2": {Outcome: "delivered", Answer: "e"}, "m!1.3": {Outcome: "failed", Error: "no"}}
	for value, want := range map[string]string{
		"sent": "delivered|a; b|", "retried": "delivered|e|", "mixed": "partial|c|no", "merged": "delivered|d|", "open": "||", "unknown": "||",
	} {
		item := ItemOf(records, "", value, func(id string) *historyv1.Summary { return parts[id] })
		if got := fmt.Sprintf("%s|%s|%s", item.GetOutcome(), item.GetAnswer(), item.GetError()); got != want {
			t.Errorf("order %s: %s, want %s", value, got, want)
		}
	}
}
