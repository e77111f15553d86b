package components_test

import (
	"context"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
)

// refuser returns one error for all parts.
type refuser struct{}

func (refuser) Open(context.Context) error                          { return nil }
func (refuser) Close(context.Context) error                         { return nil }
func (refuser) Produce(context.Context, []*component.Message) error { return errRefused }

func TestOneRefusalForSeveralPartsLeavesDoubt(t *testing.T) {
	registry := &component.Registry{}
	must(t, registry.Register(component.DefineProducer(component.Spec{Name: "refuser"},
		func(*component.Config, component.Env) (refuser, error) { return refuser{}, nil })))
	to := producer(t, factory(t, components.Options{Registry: registry}), "refuser: {}")
	must(t, to.Open(t.Context()))
	defer func() { must(t, to.Close(within(t))) }()
	for want, parts := range map[ports.WriteState][]string{ports.NotSent: {"a"}, ports.InDoubt: {"a", "b", "c"}} {
		if err := to.Produce(within(t), batch(parts...)); !component.IsContent(err) || ports.StateAfter(err) != want {
			t.Errorf("%d parts: %v gives the state %d, want %d", len(parts), err, ports.StateAfter(err), want)
		}
	}
}
