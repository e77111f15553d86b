package history

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestSearchAsPeopleType(t *testing.T) {
	t.Parallel()
	h := newNetwork(t).start("a", smallSegments)
	const uuid = "0a1b2c3d-4711-4c7a-9d3f-00000e0a4711"
	for id, key := range map[string]string{"a": "PO-4711", "b": "RE0004711/2", "c": "104711", "d": "47110", "e": "MÜLLER AG İZMİR ЗАКАЗ", uuid: uuid, "shop:X-88": "-"} {
		trail := h.Open(ports.Subject{MessageID: id, Workflow: "w"})
		trail.Describe(ports.Description{Keys: []ports.Key{{Name: "order", Values: []string{key}}}})
		finish(trail, ports.OutcomeDelivered)
	}
	check := func(q *historyv1.SearchHistoryRequest, want ...string) {
		t.Helper()
		q.Limit, q.Workflow, q.Match = 1, "w", cmp.Or(q.Match, "words")
		got, _ := findAll(t, h, q)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%v finds %q, want %q", q, got, want)
		}
	}
	type query = historyv1.SearchHistoryRequest
	for range 2 { // in the open segment, and in a closed one
		check(&query{Text: "4711", WithoutKeys: true})
		check(&query{Text: "4711"}, "a", "b")
		check(&query{Text: "4711", Match: "substring"}, "a", "b", "c", "d")
		check(&query{Text: "4711", Match: "exact"})
		check(&query{Keys: []string{"order=4711"}})
		check(&query{Text: "po-4711"}, "a")
		check(&query{Text: "müller"}, "e")
		check(&query{Text: "izmir"}, "e")
		check(&query{Text: "заказ"}, "e")
		check(&query{Text: "order"})
		check(&query{Text: "x-88"}, "shop:X-88")
		check(&query{Text: "00000E0A4711", WithoutKeys: true}, uuid)
		for number := range 2000 {
			deliver(h, number)
		}
		h.writer.flush(t.Context())
		must(t, h.store.Load().Maintain())
	}
	check(&query{Text: "4711"}, "a", "b")
	if got, _ := findAll(t, h, &query{Text: "4711"}); len(got) > 0 { // as failed drop --match searches
		t.Errorf("a search that does not ask for words finds %q", got)
	}
	if got, err := h.WithKeyWords(t.Context(), []string{"a", "c", uuid, "unknown"}, "4711"); !slices.Equal(got, []string{"a"}) {
		t.Errorf("of some messages, %q have the word: %v", got, err)
	}
	_, err := h.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "order=PO-4711"})
	must(t, err)
	check(&query{Text: "4711"}, "b")
	if _, err := h.Search(t.Context(), &query{Match: "fuzzy"}); !errors.Is(err, ErrInvalid) {
		t.Errorf("an unknown match gives %v", err)
	}
}
