package history

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestErasureSearchesBeyondTheIndex(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		a, b := n.start("a"), n.start("b")
		for id, payload := range map[string]string{
			"long": strings.Repeat("\n", chunkSize-3) + "cust11,5", "long-packed": "PK\x03\x04", "payee": `{"to":"cust11"}`, "similar": "cust111",
		} {
			trail := a.Open(ports.Subject{MessageID: id, Workflow: "orders"})
			trail.Describe(ports.Description{Keys: []ports.Key{{Name: "customer", Values: []string{"cust1"}, Omitted: strings.HasPrefix(id, "long")}}})
			trail.Keep([]byte(payload))
			finish(trail, ports.OutcomeDelivered)
		}
		erased, err := b.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "customer=cust11"})
		must(t, err)
		if w := erased.Warnings; erased.Messages != 1 || len(w) != 2 || !strings.HasSuffix(w[0], ": payee") || !strings.HasSuffix(w[1], ": long-packed") {
			t.Errorf("the erasure reports %v", erased)
		}
		if ids := stored(a); ids["long"] || len(ids) != 3 {
			t.Errorf("the other node has %v", ids)
		}
	})
}

func TestErasureNamesOtherSpellings(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		a := n.start("a")
		for id, payload := range map[string]string{
			"json": `"M\u00fcller & Co"`, "xml": "<a>Müller &amp; Co</a>", "form": "a=M%C3%BCller+%26+Co", "latin": "M\xfcller & Co;5", "other": "Miller & Co",
		} {
			trail := a.Open(ports.Subject{MessageID: id, Workflow: "orders"})
			trail.Keep([]byte(payload))
			finish(trail, ports.OutcomeDelivered)
		}
		erased, err := a.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "customer=Müller & Co"})
		must(t, err)
		if w := erased.Warnings; len(w) != 1 || !strings.HasSuffix(w[0], ": form, json, latin, xml") {
			t.Errorf("the erasure reports %v", erased)
		}
	})
}
