package componentrpc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// measuring is a consumer with the optional interfaces.
type measuring struct {
	*fake
	backlog component.Backlog
	test    error
}

func (m measuring) Backlog() (component.Backlog, bool)   { return m.backlog, true }
func (m measuring) TestConnection(context.Context) error { return m.test }

func TestOptionalInterfaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backlog := component.Backlog{
			Messages: 7, Oldest: time.Unix(1000, 5).UTC(), Planned: 3, PlannedUntil: time.Unix(3000, 0).UTC(), Since: time.Unix(2000, 0).UTC(),
		}
		source := measuring{&fake{}, backlog, errors.New("the login is refused")}
		spec := component.Spec{Name: "measuring", Capabilities: component.Capabilities{SharesWork: true}}
		definition := component.DefineConsumer(spec, func(_ *component.Config, env component.Env) (measuring, error) {
			source.env.Store(&env)
			return source, nil
		})
		r := newRig[consumerProxy](t.Context(), t, definition, component.Env{AllNodes: true})
		if !source.env.Load().AllNodes || !component.CapabilitiesOf(spec, r.instance).SharesWork {
			t.Error("AllNodes or SharesWork was lost")
		}
		if got, measured := r.instance.Backlog(); !measured || got != source.backlog {
			t.Errorf("the backlog is %v, %t; want %v", got, measured, source.backlog)
		}
		must(t, r.instance.Close(t.Context()))
		if got, measured := r.instance.Backlog(); measured {
			t.Errorf("a closed consumer reports the backlog %v", got)
		}
		if err := r.instance.TestConnection(t.Context()); err == nil || err.Error() != source.test.Error() || source.opened.Load() != 1 {
			t.Errorf("TestConnection returned %v, and the consumer was opened %d times", err, source.opened.Load())
		}

		plain := newRig[consumerProxy](t.Context(), t, (&fake{}).define(component.KindConsumer), component.Env{})
		if _, measured := plain.instance.Backlog(); measured || !errors.Is(plain.instance.TestConnection(t.Context()), component.ErrNoConnectionTest) {
			t.Error("a consumer without the interfaces reports a backlog or a connection test")
		}
	})
}

// waiting is a producer that plans a wait, and ends it early.
type waiting struct{ *fake }

func (waiting) Produce(ctx context.Context, _ []*component.Message) error {
	component.PlanWait(ctx, time.Hour)
	component.PlanWait(ctx, 0)
	return nil
}

// planner is a Host that records planned waits.
type planner struct {
	component.Standalone
	waits chan time.Duration
}

func (p planner) PlanWait(length time.Duration) { p.waits <- length }

func TestPlannedWaitsReachTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		definition := component.DefineProducer(component.Spec{Name: "waiting"}, func(*component.Config, component.Env) (waiting, error) {
			return waiting{&fake{}}, nil
		})
		r := newRig[component.Producer](t.Context(), t, definition, component.Env{})
		host := planner{waits: make(chan time.Duration, 2)}
		must(t, r.instance.Produce(component.WithHost(t.Context(), host), []*component.Message{{}}))
		if first, second := <-host.waits, <-host.waits; first != time.Hour || second != 0 {
			t.Errorf("the node got %s and %s", first, second)
		}
	})
}
