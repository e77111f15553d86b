package confirmed_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/confirmed"
	"github.com/understudy-ha/understudy/plugins/component"
)

// host keeps the keys of the confirmed parts.
type host struct {
	component.Standalone
	keys []string
}

func (h *host) ConfirmedParts() confirmed.Parts  { return h }
func (h *host) Has(part *component.Message) bool { return slices.Contains(h.keys, part.Key) }

func (h *host) Add(parts ...*component.Message) {
	for _, part := range parts {
		h.keys = append(h.keys, part.Key)
	}
}

func TestRunsLeaveOutConfirmedParts(t *testing.T) {
	record := &host{keys: []string{"a", "d"}}
	write := component.Write{Context: component.WithHost(t.Context(), record)}
	for key := range strings.FieldsSeq("a b c d e f g") {
		write.Parts = append(write.Parts, &component.Message{Key: key})
	}
	prepare := func(_ context.Context, part *component.Message) (string, error) { return part.Key, nil }
	down := errors.New("down")
	var runs []string
	results := confirmed.InRuns([]component.Write{write}, prepare, func(run []string) []error {
		runs = append(runs, fmt.Sprint(run, " after ", record.keys))
		if run[0] == "e" {
			return []error{nil, down}
		}
		return make([]error, len(run))
	})

	if want := []string{"[b c] after [a d]", "[e f g] after [a d b c]"}; !slices.Equal(runs, want) {
		t.Errorf("the runs are %q, want %q", runs, want)
	}
	if want := strings.Fields("a d b c e"); !slices.Equal(record.keys, want) {
		t.Errorf("confirmed are %q, want %q", record.keys, want)
	}
	failed, _ := errors.AsType[*component.PartErrors](results[0])
	if failed == nil || !slices.Equal(slices.Sorted(maps.Keys(failed.Failed)), []int{5, 6}) {
		t.Errorf("the result is %v, want a failure of f and g", results[0])
	}
}
