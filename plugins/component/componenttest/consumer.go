package componenttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// put adds messages to the source, unless the consumer generates its messages.
func (b *bench) put(contents ...[]byte) {
	b.Helper()
	for _, content := range contents {
		if b.Put == nil {
			return
		}
		if err := b.Put(content); err != nil {
			b.Fatalf("the fixture's Put failed: %v", err)
		}
	}
}

// receive makes one call of Receive. It may run in any goroutine.
func (n *node) receive(ctx context.Context) (*component.Delivery, error) {
	consumer, _ := n.instance.(component.Consumer)
	delivery, err := consumer.Receive(n.with(ctx))
	if err != nil {
		return nil, err
	}
	if delivery == nil || len(delivery.Parts) == 0 {
		return nil, violationError("Receive has returned neither an error nor a delivery with parts")
	}
	n.unsettled.Store(delivery, nil)
	n.mirror.inFlight.Store(delivery.ID, n)
	for _, part := range delivery.Parts {
		fmt.Fprintf(&n.carried, "%s %s\n", delivery.ID, part.Metadata)
	}
	_ = n.show(delivery.Fault)
	return delivery, nil
}

// settle may run in any goroutine.
func (n *node) settle(ctx context.Context, delivery *component.Delivery, failure error) error {
	n.unsettled.Delete(delivery)
	if failure == nil {
		n.mirror.finished.Store(delivery.ID, nil)
		n.mirror.inFlight.Delete(delivery.ID)
	}
	if delivery.Settle == nil {
		return nil
	}
	return n.show(delivery.Settle(n.with(ctx), failure))
}

// next waits for a delivery.
func (n *node) next(what string) (delivery *component.Delivery) {
	n.Helper()
	n.retry(what, func(ctx context.Context) (err error) {
		delivery, err = n.receive(ctx)
		return err
	})
	return delivery
}

func (n *node) mustSettle(delivery *component.Delivery, failure error) {
	n.Helper()
	if err := n.await("Settle returns", func(ctx context.Context) error { return n.settle(ctx, delivery, failure) }); err != nil {
		n.Fatalf("Settle failed: %v", err)
	}
}

// drain acknowledges deliveries until it has seen the wanted contents, and returns them. Of a consumer that generates its messages it takes
// as many as there are contents.
func (n *node) drain(what string, want ...[]byte) (deliveries []*component.Delivery) {
	n.Helper()
	for missing := slices.Clone(want); len(missing) > 0; {
		delivery := n.next(what)
		deliveries = append(deliveries, delivery)
		n.mustSettle(delivery, nil)
		if n.Put == nil {
			missing = missing[1:]
			continue
		}
		for _, content := range n.contentsOf(delivery) {
			if i := slices.IndexFunc(missing, func(m []byte) bool { return bytes.Equal(m, content) }); i >= 0 {
				missing = slices.Delete(missing, i, i+1)
			}
		}
	}
	return deliveries
}

func (b *bench) contentsOf(deliveries ...*component.Delivery) (contents [][]byte) {
	for _, delivery := range deliveries {
		for _, part := range delivery.Parts {
			contents = append(contents, b.Unwrap(part.Content))
		}
	}
	return contents
}

func (b *bench) needPut() {
	b.Helper()
	if b.Put == nil {
		b.Skipf("the consumer generates its messages")
	}
}

// checkReceiving: content arrives unchanged, different messages have different ids, and acknowledged messages are gone for the next master.
func checkReceiving(b *bench) {
	ids := map[string]*node{}
	round := func(n *node, want [][]byte) {
		b.put(want...)
		var got [][]byte
		for len(got) < len(want) {
			delivery := n.next("a message is delivered")
			n.mustSettle(delivery, nil)
			got = append(got, b.contentsOf(delivery)...)
			switch {
			case delivery.ID == "" && n.capabilities().Redelivers:
				b.Fatalf("the consumer declares Redelivers, but a delivery has no ID")
			case b.Put == nil && ids[delivery.ID] != n: // a timer may repeat the last ticks of the previous master
			case delivery.ID != "" && ids[delivery.ID] != nil:
				b.Fatalf("the ID %q has been used for a message that was acknowledged; the node would drop %.80q", delivery.ID, b.contentsOf(delivery))
			}
			ids[delivery.ID] = n
		}
		if b.Put != nil {
			b.compare("delivered", got, want, false)
		}
	}
	first := b.start()
	round(first, b.samples(1, 2))
	round(first, b.samples(1, 1)) // equal content is not the same message
	first.close()
	round(b.start(), b.samples(3, 4))
}

// checkRedelivery: after a crash, the next master gets the unacknowledged messages, under the same ids.
func checkRedelivery(b *bench) {
	if !b.definition.Spec.Capabilities.Redelivers {
		b.Skipf("the consumer does not declare Redelivers")
	}
	old := b.startMortal()
	b.put(b.samples(1, 3)...)
	held := old.next("a message is delivered")
	if !old.capabilities().Redelivers {
		b.Skipf("the consumer does not redeliver with these options")
	}
	old.crash()
	b.expectAgain(held, b.start().drain("the next master gets the unacknowledged messages", b.samples(1, 3)...))
}

// expectAgain fails the check unless deliveries has the same message as held.
func (b *bench) expectAgain(held *component.Delivery, deliveries []*component.Delivery) {
	b.Helper()
	i := slices.IndexFunc(deliveries, func(d *component.Delivery) bool { return d.ID == held.ID })
	if i < 0 {
		b.Fatalf("the message %q was not redelivered with the same ID, so the node cannot recognize the repeat", held.ID)
	}
	b.compare("redelivered as "+held.ID, b.contentsOf(deliveries[i]), b.contentsOf(held), false)
	if deliveries[i].Digest != held.Digest {
		b.Fatalf("the message %q was redelivered with another Digest", held.ID)
	}
}

// checkRequeue: a message that has failed is delivered again, and one that is handed over reaches the next master.
func checkRequeue(b *bench) {
	n := b.start()
	if !n.capabilities().Requeues {
		b.Skipf("the consumer does not declare Requeues")
	}
	for i, failure := range []error{errors.New("the receiver is unreachable"), component.ErrHandover} {
		b.put(b.Sample(i))
		held := n.next("a message is delivered")
		n.mustSettle(held, failure)
		if errors.Is(failure, component.ErrHandover) {
			n.close()
			n = b.start()
		}
		again := n.drain("a message that was settled with a failure is delivered again", b.Sample(i))
		if n.capabilities().Redelivers {
			b.expectAgain(held, again)
		}
	}
}

// checkSourceOutage: an unreachable source is a temporary failure, before and after Open, and the instance recovers.
func checkSourceOutage(b *bench) {
	if b.Outage == nil {
		b.Skipf("the fixture has no Outage")
	}
	n := b.startDuringOutage()
	n.work(1)
	end := b.begin(b.Outage)
	err := b.briefly("Receive returns after its cancellation", attempt, func(ctx context.Context) error {
		delivery, err := n.receive(ctx)
		if err == nil { // a repeat, if the outage has swallowed the acknowledgement
			_ = n.settle(ctx, delivery, nil)
		}
		return err
	})
	if err != nil && !isTemporary(err) {
		b.Fatalf("an outage must be a temporary failure, but Receive returned: %v", err)
	}
	n.askStatus()
	end()
	b.put(b.Sample(2))
	n.drain("the consumer recovers from the outage", b.Sample(2))
}

// startDuringOutage returns an open node whose first Open has met an outage.
func (b *bench) startDuringOutage() *node {
	b.Helper()
	end := b.begin(b.Outage)
	n := b.newNode(b.definition)
	err := b.briefly("Open returns after its cancellation", attempt, func(ctx context.Context) error { return n.instance.Open(n.with(ctx)) })
	end()
	if err != nil {
		n.open()
	}
	return n
}

// checkBadSource: a message that cannot be decoded is delivered, if need be with a Fault, and does not block the next one.
func checkBadSource(b *bench) {
	if b.Bad == nil || b.Put == nil {
		b.Skipf("the fixture has no Bad content")
	}
	n := b.start()
	b.put(b.Bad, b.Sample(1))
	got := n.drain("the message after a bad one is delivered", b.Sample(1))
	if len(b.contentsOf(got...)) < 2 {
		n.mustSettle(n.next("the bad message is delivered, with a Fault"), nil)
	}
}

// checkCancelledReceive: Receive returns when its context ends, and loses no message in doing so.
func checkCancelledReceive(b *bench) {
	n := b.start()
	var got [][]byte
	receive := func(timeout time.Duration) {
		var delivery *component.Delivery
		err := b.briefly("Receive returns after its cancellation", timeout, func(ctx context.Context) (err error) {
			delivery, err = n.receive(ctx)
			return err
		})
		if err == nil {
			got = append(got, b.contentsOf(delivery)...)
			n.mustSettle(delivery, nil)
		} else if !isTemporary(err) {
			b.Fatalf("a cancellation must be a temporary failure, but Receive returned: %v", err)
		}
	}
	receive(attempt / 5)
	b.needPut()
	want := b.samples(1, 8)
	for i, content := range want {
		b.put(content)
		receive(time.Duration(i) * 200 * time.Microsecond)
	}
	have := count(got)
	n.drain("the messages of cancelled calls are delivered", slices.DeleteFunc(want, func(content []byte) bool { return have[string(content)] > 0 })...)
}

// checkConcurrentSettling: deliveries are settled from other goroutines while Receive continues.
func checkConcurrentSettling(b *bench) {
	b.needPut()
	n := b.start()
	want := b.samples(1, 32)
	b.put(want...)
	var got [][]byte
	failed := make([]error, len(want))
	err := b.await("all messages are delivered and settled", func(ctx context.Context) error {
		var settling sync.WaitGroup
		defer settling.Wait()
		for i := 0; len(got) < len(want); i++ {
			err := b.persist(ctx, func(ctx context.Context) error {
				delivery, err := n.receive(ctx)
				if err == nil {
					got = append(got, b.contentsOf(delivery)...)
					settling.Go(func() { failed[i] = n.settle(ctx, delivery, nil) })
					settling.Go(n.askStatus)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err = errors.Join(append(failed, err)...); err != nil {
		b.Fatalf("concurrent use failed: %v", err)
	}
	b.compare("delivered", got, want, false)
}
