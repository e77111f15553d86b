package files_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestAnInterruptedMoveLeavesOneCopyInTheArchive(t *testing.T) {
	for failing, injected := range map[string]fault{"write": unanswered, "remove": refused} {
		synctest.Test(t, func(t *testing.T) {
			s, failed := newServer("s3"), false
			flaky := &client{server: s, inject: func(op, _ string) fault {
				if op != failing || failed {
					return noFault
				}
				failed = true
				return injected
			}}
			s.put("in/a", "order")
			consumer := open[*files.Consumer](t.Context(), t, flaky, component.KindConsumer, "", "archive: done")
			if expect(t, consumer, "order").Settle(t.Context(), nil) == nil {
				t.Fatalf("no %s has failed", failing)
			}
			consume(t, consumer)
			if left, archived := contentsOf(s, "in"), contentsOf(s, "done"); len(left) > 0 || !slices.Equal(archived, []string{"order"}) {
				t.Errorf("after a failed %s, the folder has %q and the archive %q", failing, left, archived)
			}
		})
	}
}
