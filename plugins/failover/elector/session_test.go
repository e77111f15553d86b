package elector

import (
	"context"
	"log/slog"
	"testing"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// masterNode leads from the start, and notes what its host says.
type masterNode struct {
	electionNode
	hosts []cluster.HostReport
}

var masterState = failover.State{Decision: election.Decision{Role: election.Master, Term: cluster.Term{Number: 7, Node: "a"}}}

func (n *masterNode) State() (failover.State, <-chan struct{}) { return masterState, nil }

func (n *masterNode) Report(_ context.Context, host cluster.HostReport) (failover.State, error) {
	n.hosts = append(n.hosts, host)
	return masterState, nil
}

func (n *masterNode) HostLost(context.Context) error { return nil }

// A report that has crossed the word of the promotion does not tell that nothing is under way.
func TestReportThatCrossesThePromotion(t *testing.T) {
	node := &masterNode{}
	p := newPlugin(slog.New(slog.DiscardHandler), nil, nil)
	p.node = node
	reports := make(chan contract.HostReport, 4)
	none, term := contract.Term{}, masterState.Term
	reports <- contract.HostReport{AtRest: true, CanLead: true, Heard: &none} // Its answer is the promotion.
	reports <- contract.HostReport{AtRest: true, Heard: &none}
	reports <- contract.HostReport{AtRest: true, Heard: &term}
	reports <- contract.HostReport{AtRest: true} // An earlier build never says what it has heard, and is at rest at some time all the same.
	close(reports)
	if err := p.Session(t.Context(), reports, func(contract.RoleReport) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if h := node.hosts; len(h) != 4 || !h[0].AtRest || h[1].AtRest || !h[2].AtRest || !h[3].AtRest {
		t.Errorf("the election hears %+v", h)
	}
}
