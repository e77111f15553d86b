package host

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/gate"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// A report that nothing is under way frees the other nodes. So a master says so before it has opened its gate only if it never will in
// that term.
func TestMasterThatDeclinesDoesNotOpen(t *testing.T) {
	clock := func() time.Duration { return time.Second }
	e := newElection(slog.New(slog.DiscardHandler), clock, time.Second)
	e.gate = gate.New(gate.Config{Clock: clock})
	lead := func(number uint64) contract.Term {
		term := contract.Term{Number: number, Node: "a"}
		e.mu.Lock()
		defer e.mu.Unlock()
		e.noteLocked(contract.RoleReport{Role: contract.RoleMaster, Term: term, EchoClock: clock(), Valid: time.Second})
		return term
	}
	e.set(func(h *health) { h.canLead, h.idle = true, true })

	term := lead(7)
	if r := e.report(); r.AtRest || *r.Heard != term {
		t.Errorf("promoted and about to work, it reports %+v", r)
	}
	e.set(func(h *health) { h.canLead = false })
	if r := e.report(); !r.AtRest || r.CanLead {
		t.Errorf("promoted and unable to work, it reports %+v", r)
	}
	e.set(func(h *health) { h.canLead = true })
	if pass, _, _ := e.tryOpen(); pass != nil {
		t.Error("the gate opens in a term that was declined")
	}
	if r := e.report(); !r.AtRest || r.CanLead {
		t.Errorf("able to work again before the election has heard that it declines, it reports %+v", r)
	}
	lead(8)
	if pass, _, _ := e.tryOpen(); pass == nil || e.report().AtRest {
		t.Errorf("in the next term the gate is %+v, and the report %+v", pass, e.report())
	}
}

// What the gate was opened for is about to begin, even if it is shut again at once.
func TestOpenedIsNotAtRest(t *testing.T) {
	clock := func() time.Duration { return time.Second }
	e := newElection(slog.New(slog.DiscardHandler), clock, time.Second)
	e.gate = gate.New(gate.Config{Clock: clock})
	e.set(func(h *health) { h.canLead, h.idle = true, true })
	_, _, session := e.link.get()
	e.take(contract.RoleReport{Role: contract.RoleMaster, Term: contract.Term{Number: 7, Node: "a"}, EchoClock: clock(), Valid: time.Second}, session)
	if pass, _, _ := e.tryOpen(); pass == nil {
		t.Fatal("the gate does not open")
	}
	e.take(contract.RoleReport{Role: contract.RoleStandby}, session)
	if r := e.report(); r.AtRest || r.GateOpen {
		t.Errorf("demoted before the work has begun, it reports %+v", r)
	}
}

// deafFailover does not answer in time.
type deafFailover struct{ contract.Failover }

func (deafFailover) Resign(context.Context, contract.Term, string) error {
	return context.DeadlineExceeded
}

// A plugin that has not answered may hear of the resignation later, and frees the others then.
func TestResignedTermDoesNotComeBack(t *testing.T) {
	clock := func() time.Duration { return time.Second }
	e := newElection(slog.New(slog.DiscardHandler), clock, time.Second)
	e.gate = gate.New(gate.Config{Clock: clock})
	e.link.set(deafFailover{})
	e.set(func(h *health) { h.canLead, h.idle = true, true })
	_, _, session := e.link.get()
	lead := func(number uint64) contract.Term {
		term := contract.Term{Number: number, Node: "a"}
		e.take(contract.RoleReport{Role: contract.RoleMaster, Term: term, EchoClock: clock(), Valid: time.Second}, session)
		return term
	}
	term := lead(7)
	if err := e.resign(t.Context(), term, ""); err == nil {
		t.Fatal("the resignation was heard")
	}
	if pass, _, _ := e.tryOpen(); pass != nil {
		t.Error("the gate opens in a term that was given up")
	}
	if r := e.report(); !r.AtRest || r.CanLead {
		t.Errorf("after a resignation that was not heard it reports %+v", r)
	}
	later := lead(9)
	_ = e.resign(t.Context(), later, "")
	_ = e.resign(t.Context(), term, "")
	if pass, _, _ := e.tryOpen(); pass != nil {
		t.Error("the end of an earlier term opens the gate in a later one")
	}
}

// A session that has ended leaves no trace: the next one may say once more that this node is master in the same term, and a report that
// crosses that word must not seem to know of it.
func TestNextSessionHasNotHeard(t *testing.T) {
	clock := func() time.Duration { return time.Second }
	e := newElection(slog.New(slog.DiscardHandler), clock, time.Second)
	e.gate = gate.New(gate.Config{Clock: clock})
	_, _, session := e.link.get()
	term := contract.Term{Number: 7, Node: "a"}
	e.take(contract.RoleReport{Role: contract.RoleMaster, Term: term, EchoClock: clock(), Valid: time.Second}, session)
	if r := e.report(); *r.Heard != term {
		t.Errorf("it has heard of %v", *r.Heard)
	}
	e.take(contract.RoleReport{Reason: "the election plugin does not answer"}, session)
	if r := e.report(); !r.Heard.IsZero() {
		t.Errorf("without a session it has heard of %v", *r.Heard)
	}
}
