package componenttest

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

// checkDescription: the Spec is complete, and declares only what its kind can have.
func checkDescription(b *bench) {
	spec := b.definition.Spec
	if err := spec.Validate(); err != nil {
		b.Fatalf("%v", err)
	}
	if spec.Summary == "" {
		b.Errorf("the Spec has no Summary")
	}
	b.checkDocs(spec.Options)
	can, consumes := spec.Capabilities, spec.Kind == component.KindConsumer
	if (can.Redelivers || can.Requeues || can.SharesWork || can.SenderWaits) && !consumes || (can.RemovesDuplicates || can.Fences) && consumes || can.Pure && spec.Kind != component.KindService {
		b.Errorf("a %s cannot have these capabilities: %+v", spec.Kind, can)
	}
}

func (b *bench) checkDocs(options []component.Option) {
	for _, option := range options {
		if option.Doc == "" {
			b.Errorf("the option %s has no Doc", option.Name)
		}
		b.checkDocs(option.Options)
	}
}

// checkLifecycle: Close is safe without Open and twice, and an instance works again after Close and Open.
func checkLifecycle(b *bench) {
	b.newNode(b.definition).close()
	n := b.start()
	n.work(1)
	n.close()
	n.closed = false
	n.close()
	n.open()
	n.work(2)
}

// work moves sample n through the component.
func (n *node) work(sample int) {
	n.Helper()
	if n.spec.Kind == component.KindConsumer {
		n.put(n.Sample(sample))
		n.drain("a message is delivered", n.Sample(sample))
	} else {
		n.write(n.parts(sample, n.Sample(sample)))
	}
}

// try opens the instance and makes one call, under conditions in which either may fail or block.
func (n *node) try(what string) error {
	n.Helper()
	err := n.briefly("Open returns after its cancellation "+what, 5*attempt, func(ctx context.Context) error { return n.instance.Open(n.with(ctx)) })
	if err != nil {
		return err
	}
	defer n.askStatus()
	return n.briefly("a call returns after its cancellation "+what, attempt, func(ctx context.Context) error {
		if n.spec.Kind == component.KindConsumer {
			_, err := n.receive(ctx)
			return err
		}
		_, err := n.send(ctx, n.parts(0, n.Sample(0)))
		return err
	})
}

// violationError is a broken rule of the API.
type violationError string

func (e violationError) Error() string { return string(e) }

// isTemporary reports whether err is a failure that the node would retry for every part.
func isTemporary(err error) bool {
	if parts, is := errors.AsType[*component.PartErrors](err); is {
		return !slices.ContainsFunc(slices.Collect(maps.Values(parts.Failed)), func(err error) bool { return !isTemporary(err) })
	}
	if _, is := errors.AsType[violationError](err); is {
		return false
	}
	return err != nil && component.ClassOf(err) == component.ClassTemporary && !errors.Is(err, component.ErrEndOfInput)
}
