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
		source := measuring{&fake{}, component.Backlog{Messages: 7, Oldest: time.Unix(1000, 5).UTC()}, errors.New("the login is refused")}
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
