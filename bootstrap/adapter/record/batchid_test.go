package record

import (
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestIsBatchOf(t *testing.T) {
	t.Parallel()
	for _, message := range []string{"1001", "0123456789abcdef0123456789abcdef"} {
		second := BatchID(message, 2, component.FormatNewest)
		for id, want := range map[string]bool{
			second: true, RestID(second, []int{1}): true, HandledID(second, 2, component.FormatNewest): true,
			message + "2": false, PartID{Parent: message, Step: 1, Number: 2}.String(): false, "other#2": false,
		} {
			if IsBatchOf(id, message) != want {
				t.Errorf("IsBatchOf(%q, %q) is not %t", id, message, want)
			}
		}
	}
}
