package mirror

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// TestRecords: with a quorum nothing is committed before the host has said that the first in-sync set of the term is
// recorded; what it says of another term, or of an earlier set, counts for nothing.
func TestRecords(t *testing.T) {
	properties := loopback(t)
	m := newMirror(slog.New(slog.DiscardHandler))
	if _, err := m.Configure(t.Context(), contract.MirrorConfig{NodeID: "one", Cluster: "test", Properties: properties, Records: true}); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := m.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	for number := range uint64(2) {
		term := contract.Term{Number: number + 1, Node: "one"}
		if _, err := m.Lead(t.Context(), term); err != nil {
			t.Fatal(err)
		}
		pending := make(chan contract.CommitResult, 1)
		m.Commit(t.Context(), term, contract.Op{Kind: contract.OpReceived, MessageID: "m" + term.String(), Payload: []byte("p"), Time: time.Unix(1, 0)}, false,
			func(result contract.CommitResult, _ error) { pending <- result })
		var set contract.MirrorState
		await(t, m, func(s contract.MirrorState) bool {
			set = s
			return s.SetTerm == term && s.SetVersion > 0
		})
		if len(set.SetMembers) != 1 || set.SetMembers[0] != "one" || !set.Recorded {
			t.Errorf("the set to be recorded is %+v", set)
		}
		for _, other := range []contract.Term{{Number: number, Node: "one"}, {Number: number, Node: "two"}} {
			if err := m.Recorded(t.Context(), other, 99); err != nil {
				t.Fatal(err)
			}
		}
		if s, err := m.Status(t.Context()); err != nil || s.State.InSync {
			t.Errorf("it is committed before the set is recorded: %+v, %v", s.State, err)
		}
		select {
		case result := <-pending:
			t.Errorf("%v before the set is recorded", result)
		default:
		}
		if err := m.Recorded(t.Context(), term, set.SetVersion); err != nil {
			t.Fatal(err)
		}
		if result := <-pending; result != contract.Committed {
			t.Errorf("the commit ended as %v", result)
		}
	}
}
