package ledger_test

import (
	"fmt"
	"testing"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

func (a *aliasTable) prefer(workflow string) {
	a.apply(cluster.Op{Kind: cluster.OpReceived, MessageID: idtag.RuleMemo + workflow, Payload: []byte(idtag.Rule{Preferred: true}.String())})
}

func (a *aliasTable) pass(workflow string, messages int) {
	for i := range messages {
		id := fmt.Sprint(workflow, "@", i)
		a.apply(cluster.Op{Kind: cluster.OpReceived, MessageID: id, WorkflowID: workflow})
		a.apply(cluster.Op{Kind: cluster.OpDone, MessageID: id})
	}
}

func (a *aliasTable) hasFirst(workflow string) bool {
	found, _ := a.table.Finished(workflow + "@0")
	return found
}

// An aliasTable only applies the log and restores snapshots, so these results are also those of a standby.
func TestPreferredIDsLeaveLast(t *testing.T) {
	for _, preferred := range []bool{false, true} {
		a := newAliasTable(t, 100)
		a.pass("orders", 60)
		if preferred { // the rule also covers the ids from before it
			a.prefer("orders")
		}
		for i := range 5 {
			a.pass(fmt.Sprint("w", i), 40)
		}
		if a.hasFirst("orders") != preferred || a.table.FinishedLen() != 200 {
			t.Errorf("preferred %t: the first order is known: %t, among %d ids", preferred, a.hasFirst("orders"), a.table.FinishedLen())
		}
	}
}

func TestPreferredIDsStayWithinTheLimitAndSpareASlowWorkflow(t *testing.T) {
	a := newAliasTable(t, 100)
	a.pass("slow", 5)
	for _, workflow := range []string{"a", "b", "c"} {
		a.prefer(workflow)
		a.pass(workflow, 100)
	}
	if !a.hasFirst("slow") || a.hasFirst("a") || a.table.FinishedLen() != 200 {
		t.Errorf("slow is whole: %t, a is whole: %t, among %d ids", a.hasFirst("slow"), a.hasFirst("a"), a.table.FinishedLen())
	}
	if use := a.table.FinishedUse(1); len(use) > 0 {
		t.Errorf("workflows wait for ids: %v", use)
	}
}
