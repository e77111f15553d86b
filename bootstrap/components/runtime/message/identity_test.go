package message_test

import (
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Different ids are different to the reader of the header, which loses spaces at the ends.
func TestHeaderID(t *testing.T) {
	for _, ascii := range []bool{true, false} {
		known := map[string]string{}
		for _, id := range []string{"A", "A ", " A", "A\n", "A\r", "A\x00", "a b", "ä", "\xff", "escaped:A%20", "escaped:A", "A%20", "\u00a0A"} {
			text := component.HeaderID(id, ascii)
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

// The name of a part is not the id that a sender would give to another message.
func TestPartID(t *testing.T) {
	const made = "01234567-89ab-cdef-0123-456789abcdef"
	for _, test := range []struct {
		id    string
		forms ports.FormatVersion
		want  string
	}{{"1001", component.FormatNewest, "1001!/2"}, {"1001", component.FormatInitial, "1001/2"}, {made, component.FormatNewest, made + "/2"}} {
		batch := message.NewBatch(service.MessageBatch{service.NewMessage(nil), service.NewMessage(nil)})
		batch.SetMeta(ports.MetaMessageID, test.id)
		first, second := message.PartID(batch.Messages(), 0, test.forms), message.PartID(batch.Messages(), 1, test.forms)
		if first != test.id || second != test.want {
			t.Errorf("%+v: %s and %s", test, first, second)
		}
	}
}
