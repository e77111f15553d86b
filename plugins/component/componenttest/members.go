package componenttest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

// group is a producer with Spec.HasMembers together with its members, for which the suite does what the node does.
type group struct {
	component.Producer
	members []member
}

// member implements component.Member for the parts of one call.
type member struct {
	spec     component.Spec
	instance component.Producer
	parts    []*component.Message
}

// buildGroup builds a producer, and the members in its list.
func (b *bench) buildGroup(definition component.Definition, list component.Node, env component.Env) (component.Component, error) {
	b.Helper()
	built, err := definition.Build(component.Node{Shape: component.ShapeMapping}, env)
	g := &group{}
	g.Producer, _ = built.(component.Producer)
	for i, item := range list.Items {
		at := slices.IndexFunc(b.Members, func(d component.Definition) bool {
			return d.Spec.Kind == component.KindProducer && len(item.Items) == 1 && item.Items[0].Key == d.Spec.Name
		})
		if at < 0 {
			b.Fatalf("item %d of the fixture's options is no producer in its Members", i+1)
		}
		own, one := env, member{spec: b.Members[at].Spec}
		own.Path, own.Step = fmt.Sprint(env.Path, ".", i+1), fmt.Sprint(env.Step, ".", i+1)
		config := component.Parse(one.spec.Options, item.Items[0], env.Dir)
		built, failed := b.Members[at].BuildParsed(config, own)
		one.instance, _ = built.(component.Producer)
		g.members, b.memberSecrets, err = append(g.members, one), append(b.memberSecrets, config.Secrets()...), errors.Join(err, failed)
	}
	return g, err
}

func (g *group) Open(ctx context.Context) error {
	if err := g.Producer.Open(ctx); err != nil {
		return err
	}
	for _, m := range g.members {
		if err := m.instance.Open(ctx); err != nil {
			return errors.Join(err, g.Close(ctx))
		}
	}
	return nil
}

func (g *group) Close(ctx context.Context) error {
	errs := []error{g.Producer.Close(ctx)}
	for _, m := range g.members {
		errs = append(errs, m.instance.Close(ctx))
	}
	return errors.Join(errs...)
}

func (g *group) Restrict(declared component.Capabilities) component.Capabilities {
	can := component.CapabilitiesOf(component.Spec{Capabilities: declared}, g.Producer)
	for _, m := range g.members {
		its := component.CapabilitiesOf(m.spec, m.instance)
		can.RemovesDuplicates, can.Fences = can.RemovesDuplicates && its.RemovesDuplicates, can.Fences && its.Fences
	}
	return can
}

// addReceipts gives a receipt to each part that is sent for the first time.
func (g *group) addReceipts(parts []*component.Message) {
	for _, part := range parts {
		if part.Receipt != nil {
			continue
		}
		if part.Receipt = (&component.Receipt{}); part.PossibleDuplicate {
			part.Receipt.Exposed = len(g.members)
		}
	}
}

func (c *call) Members() (members []component.Member) {
	if g, is := c.instance.(*group); is {
		for _, m := range g.members {
			m.parts = c.given
			members = append(members, m)
		}
	}
	return members
}

func (m member) Type() string { return m.spec.Name }

func (m member) RemovesDuplicates() bool {
	return component.CapabilitiesOf(m.spec, m.instance).RemovesDuplicates
}

func (m member) Produce(ctx context.Context, parts []*component.Message) error {
	own, err := origins(m.parts, parts)
	if err != nil {
		return err
	}
	own = clone(own)
	for i, part := range own {
		part.Key, part.PossibleDuplicate, part.Receipt = parts[i].Key, parts[0].PossibleDuplicate, nil
	}
	return m.instance.Produce(ctx, own)
}
