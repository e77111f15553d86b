package message_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Different ids are different to the reader of the header, which loses spaces at the ends.
func TestHeaderID(t *testing.T) {
	for _, ascii := range []bool{true, false} {
		known := map[string]string{}
		for _, id := range []string{"A", "A ", " A", "A\n", "A\r", "A\x00", "a b", "ä", "\xff", "escaped:A%20", "escaped:A", "A%20", "\u00a0A"} {
			text := message.HeaderID(id, ascii)
			if other, taken := known[text]; taken {
				t.Errorf("%q and %q are both %q", id, other, text)
			}
			known[text] = id
		}
		if known["A"] != "A" || known["a b"] != "a b" || !ascii && known["ä"] != "ä" {
			t.Errorf("what a header can hold has changed: %q", known)
		}
	}
}
