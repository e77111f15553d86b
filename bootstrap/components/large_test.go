package components_test

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// rows returns a batch of numbered JSON objects.
func rows(count int) *message.Batch {
	parts := make([]string, count)
	for i := range parts {
		parts[i] = `{"id":` + strconv.Itoa(i) + `}`
	}
	return batch(parts...)
}

// A loop that copies the batch for each part shows in the bytes that it allocates, without a clock.
func TestStepsAllocateLinearly(t *testing.T) {
	made := factory(t, components.Options{})
	for _, text := range []string{
		`mapping: root = this`, `jq: {query: .id}`, `log: {level: TRACE, message: '${! this.id }'}`, `try: [{mutation: root.x = 1}]`,
		`group_by_value: {value: '${! this.id }'}`, `branch: {processors: [{mapping: root = this}], result_map: root.x = this.id}`,
	} {
		s := processor(t, made, text)
		perPart := func(count int) uint64 {
			given := rows(count)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := s.Process(t.Context(), given)
			must(t, err)
			runtime.ReadMemStats(&after)
			return (after.TotalAlloc - before.TotalAlloc) / uint64(count)
		}
		if few, many := perPart(200), perPart(4000); many > 2*few {
			t.Errorf("%s: %d bytes a part among 200, %d among 4000", text, few, many)
		}
	}
}

// A large batch is processed in chunks, and its parts share their metadata. Neither shows in the results.
func TestLargeBatch(t *testing.T) {
	const count = 5000
	made := factory(t, components.Options{Logger: new(logBuffer).logger()})
	out, err := processor(t, made, `mapping: |
  meta group = (this.id / 2000).floor()
  root.id = if this.id == 4500 { throw("no") } else { this.id }
  root.raw = if this.id == 4400 { "x".bytes() }`).Process(t.Context(), rows(count))
	must(t, err)
	if failures := out[0].Failures(); len(out) != 1 || len(failures) != 1 || failures[0].Part != 4500 || failures[0].From != 4500 {
		t.Fatalf("%d batches, failures %v", len(out), failures)
	}
	before := out[0].Copy()
	out[0].SetMeta("term", "7")
	if before.Meta("term") != "" {
		t.Error("the metadata of a copy has changed")
	}
	for _, b := range []ports.Batch{out[0], mirrored(t, out[0])} {
		parts, err := message.From(b)
		must(t, err)
		for _, changed := range []int{0, 999, 2000, 3000} {
			parts[changed].MetaSetMut("term", "own")
		}
		for i, m := range parts {
			want, term := fmt.Sprintf("map[id:%d] %d <nil>", i, i/2000), "7"
			switch i {
			case 0, 999, 2000, 3000:
				term = "own"
			case 4400:
				want = "map[id:4400 raw:[120]] 2 <nil>"
			case 4500:
				want = "map[id:4500]  failed"
			}
			content, _ := m.AsStructured()
			got := fmt.Sprintln(content, message.MetaText(m, "group"), m.GetError())
			if !strings.HasPrefix(got, want) || message.MetaText(m, "term") != term {
				t.Fatalf("part %d: %s with term %s, want %s", i, got, message.MetaText(m, "term"), want)
			}
		}
	}
}
