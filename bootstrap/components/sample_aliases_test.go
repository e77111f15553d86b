package components

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestSampleWithARepeatedAliasIsPointedOut(t *testing.T) {
	for aliases, repeats := range map[string]bool{"7,8,7": true, "7,8": false, ",7,": false} {
		var messages []ports.Delivery
		for alias := range strings.SplitSeq(aliases, ",") {
			messages = append(messages, ports.Delivery{Alias: alias})
		}
		if note := withAliases("", messages); strings.Contains(note, "ONLY THE FIRST") != repeats {
			t.Errorf("%s: %s", aliases, note)
		}
	}
}
