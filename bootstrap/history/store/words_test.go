package store

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestWordFilter(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	options := Options{Dir: t.TempDir(), MaxAge: time.Hour, MaxSize: 1 << 30, Log: slog.New(slog.DiscardHandler)}
	s, err := Open(options)
	check(err)
	records := []*historyv1.Record{
		{MessageId: "0a1b2c3d-5b1e-4c7a-9d3f-00000E0A4712", File: "po_0004711.XML"},
		{MessageId: "shop:Köln-088/", Keys: []*historyv1.Key{{Name: "order", Values: []string{"RE00815/000", "MÜLLER İZMİR ЗАКАЗ٣"}}}},
		{MessageId: "ÄÖÜÄÖÜx"},
	}
	check(s.Append(records))
	for i := range minFilteredBlocks {
		check(s.Append([]*historyv1.Record{{MessageId: fmt.Sprint("m", 100_000+i)}}))
	}
	_, err = s.EraseMessage("m100007", "") // it closes and rewrites the segment
	check(err)
	s, err = Open(options)
	check(err)
	segment := s.segments[0]

	for _, r := range records {
		names := r.MessageId + " " + r.File + " " + fmt.Sprint(records[1].Keys[0].Values)
		for start := range len(names) {
			for end := start + 1; end <= len(names); end++ {
				q := &historyv1.SearchHistoryRequest{Text: names[start:end], Match: timeline.MatchWords}
				if timeline.PatternOf(q).Finds(r.MessageId, r.File, r.Keys) && !segment.MayHaveWords(q.Text) {
					t.Errorf("the filter hides %v from a search for %q", r, q.Text)
				}
			}
		}
	}
	wrong := 0
	for i := range 1000 {
		if segment.MayHaveWords(fmt.Sprint("PO-", 5000+i)) {
			wrong++
		}
	}
	if wrong > 10 || segment.MayHaveWords("m100007") {
		t.Errorf("the filter has the erased id, or too many absent words: %d of 1000", wrong)
	}
}
