package management

import (
	"testing"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestInheritedKeysStayWithTheirChannel(t *testing.T) {
	m := &historyv1.Summary{Workflow: "book", Keys: []*historyv1.Key{
		{Name: "invoice"}, {Name: "order", InheritedFrom: "accept"}, {Name: "customer", InheritedFrom: "enrich"},
	}}
	withhold(rights{workflows: map[string]role{"book": roleOperator, "enrich": roleViewer}}, m)
	if len(m.Keys) != 2 || m.Keys[0].Name != "invoice" || m.Keys[1].Name != "customer" {
		t.Errorf("got %v", m.Keys)
	}
}
