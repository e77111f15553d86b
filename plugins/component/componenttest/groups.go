package componenttest

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

// startGrouping returns a node whose producer takes groups, and has written sample 0.
func (b *bench) startGrouping() *node {
	b.Helper()
	n := b.newNode(b.definition)
	if _, can := n.instance.(component.GroupProducer); can {
		n.open()
		n.write(n.parts(0, b.Sample(0)))
	}
	if component.GroupingOf(n.instance) == component.NoGroups {
		b.Skipf("the producer takes no groups")
	}
	return n
}

// messages returns a message for each of the samples from one number to another.
func (n *node) messages(from, to int) (messages [][]*component.Message) {
	for id := from; id <= to; id++ {
		messages = append(messages, n.parts(id, n.Sample(id)))
	}
	return messages
}

// sendGroup makes one call. It returns the results up to the first that is neither a success nor a content failure, and that failure.
func (n *node) sendGroup(ctx context.Context, messages [][]*component.Message) ([]error, error) {
	writes, hosts := make([]component.Write, len(messages)), make([]*call, len(messages))
	for i, parts := range messages {
		hosts[i] = &call{node: n, given: parts}
		writes[i] = component.Write{Context: hosts[i].in(ctx), Parts: clone(parts)}
	}
	producer, _ := n.instance.(component.GroupProducer)
	results := producer.ProduceGroup(hosts[0].in(ctx), writes)
	if len(results) != len(writes) || errors.Is(results[0], component.ErrNotAttempted) {
		return nil, violationError("ProduceGroup must return a result for each message, and attempt the first")
	}
	for i := range results {
		err := n.show(hosts[i].checkProduced(writes[i].Parts, results[i]))
		if err == nil || component.IsContent(err) {
			continue
		}
		if results[i] != nil && slices.Contains(results[i:], nil) {
			return nil, violationError("a message of a group has overtaken one that will be retried")
		}
		return results[:i], err
	}
	return results, nil
}

// writeGroup sends messages until each has succeeded or is refused, or one has failed for good.
func (n *node) writeGroup(messages [][]*component.Message) (results []error, err error) {
	n.Helper()
	err = n.await("each message of a group has a result", func(ctx context.Context) error {
		return n.persist(ctx, func(ctx context.Context) error {
			decided, err := n.sendGroup(ctx, messages[len(results):])
			results = append(results, decided...)
			n.repeated(slices.Concat(messages[len(results):]...))
			return err
		})
	})
	return results, err
}

func (n *node) mustWriteGroup(messages [][]*component.Message) {
	n.Helper()
	if results, err := n.writeGroup(messages); err != nil || errors.Join(results...) != nil {
		n.Fatalf("a group of good messages has failed: %v, after the results %v", err, results)
	}
}

func (b *bench) expectInOrder(when string, want [][]byte, repeats bool) {
	b.Helper()
	if b.expectReceived(when, want, repeats); !b.Ordered || repeats {
		return
	}
	if got, err := b.Received(); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		b.Fatalf("the receiver %s has another order: %.80q (%v)", when, got, err)
	}
}

// checkGroupRefusals: a refused message fails alone, at every position of a group.
func checkGroupRefusals(b *bench) {
	if b.Bad == nil {
		b.Skipf("the fixture has no Bad content")
	}
	const good = 3
	n := b.startGrouping()
	for bad := range good + 1 {
		results, err := n.writeGroup(slices.Insert(n.messages(bad*good+1, bad*good+good), bad, n.parts(100+bad, b.Bad)))
		if err != nil || results[bad] == nil || errors.Join(slices.Concat(results[:bad], results[bad+1:])...) != nil {
			b.Fatalf("only message %d of a group must fail, but the results are %v (%v)", bad+1, results, err)
		}
	}
	b.expectInOrder("after groups with bad content", b.samples(0, (good+1)*good), false)
}

// checkGroupRepeat: after a lost answer and a takeover, messages are repeated alone and in other groups.
func checkGroupRepeat(b *bench) {
	old := b.startGrouping()
	old.mustWriteGroup(append(old.messages(1, 6), old.parts(7, b.samples(7, 8)...)))
	b.expectInOrder("after a group", b.samples(0, 8), false)
	removes := old.capabilities().RemovesDuplicates || component.GroupingOf(old.instance) == component.Appends
	if b.Stall != nil {
		end := b.begin(b.Stall)
		err := b.briefly("a group that gets no answer returns after its cancellation", attempt, func(ctx context.Context) error {
			_, err := old.sendGroup(ctx, old.messages(9, 11))
			return err
		})
		if end(); !isTemporary(err) {
			b.Fatalf("without an answer the result must be a temporary failure, but is: %v", err)
		}
	}
	old.close()

	next := b.start()
	next.write(next.repeated(next.parts(7, b.samples(7, 8)...)))
	again := append(next.messages(3, 6), next.messages(9, 14)...)
	next.repeated(slices.Concat(again...))
	next.mustWriteGroup(again)
	b.expectInOrder("after the next master has repeated a group", b.samples(0, 14), !removes)
}

// checkGroupFencing: no message of an old master's group arrives.
func checkGroupFencing(b *bench) {
	old := b.startGrouping()
	if !old.capabilities().Fences {
		b.Skipf("the producer does not fence")
	}
	next := b.start()
	next.write(next.parts(1, b.Sample(1)))
	if _, late := old.writeGroup(old.messages(2, 5)); component.ClassOf(late) != component.ClassFenced {
		b.Fatalf("a group of term %s after a write of term %s must be fenced, but its result is: %v", old.term, next.term, late)
	}
	b.expectReceived("after a fenced group", b.samples(0, 1), false)
}

// readAhead returns four unsettled deliveries. It skips the check unless the first has a feature.
func (b *bench) readAhead(feature string, has func(*component.Delivery) bool) (*node, []*component.Delivery) {
	b.Helper()
	b.needPut()
	n := b.newNode(b.definition)
	n.ahead = component.ReadAhead{Messages: 4, InOrder: true}
	n.open()
	b.put(b.Sample(1))
	held := []*component.Delivery{n.next("a message is delivered")}
	if !has(held[0]) {
		n.mustSettle(held[0], nil)
		b.Skipf("the deliveries have no %s", feature)
	}
	for b.put(b.samples(2, 4)...); len(held) < 4; {
		held = append(held, n.next("a message is delivered while others are unsettled"))
	}
	return n, held
}

// checkDeferring: one Flush acknowledges all deferred messages, and no other.
func checkDeferring(b *bench) {
	n, held := b.readAhead("Defer", func(d *component.Delivery) bool { return d.Defer != nil && d.Flush != nil })
	for _, i := range []int{3, 0, 2} {
		n.unsettled.Delete(held[i])
		held[i].Defer()
	}
	if err := b.await("Flush returns", func(ctx context.Context) error { return held[0].Flush(n.with(ctx)) }); err != nil {
		b.Fatalf("Flush failed: %v", err)
	}
	want := b.samples(5, 5)
	if n.capabilities().Requeues {
		want = append(want, b.contentsOf(held[1])...)
	}
	n.close()
	next := b.start()
	b.put(b.Sample(5))
	b.compare("delivered after a Flush", b.contentsOf(next.drain("the next master gets the unacknowledged messages", want...)...), want, false)
}

// checkRevoking: the messages that a failure revokes are delivered again after the failed one, in their order.
func checkRevoking(b *bench) {
	n, held := b.readAhead("Revoked", func(d *component.Delivery) bool { return d.Revoked != nil })
	parks, revoked := held[1].Parked != nil, false
	if parks {
		held[1].Parked()
		revoked = held[2].Revoked()
	}
	if n.mustSettle(held[1], errors.New("the receiver is unreachable")); held[0].Revoked() {
		b.Fatalf("a message was revoked because of a later one")
	}
	if parks && held[2].Revoked() && !revoked {
		b.Fatalf("a message could overtake a parked one")
	}
	n.mustSettle(held[0], nil)
	want := b.contentsOf(held[1])
	for _, later := range held[2:] {
		var failure error
		if later.Revoked() {
			want, failure = append(want, b.contentsOf(later)...), component.ErrHandover
		}
		n.mustSettle(later, failure)
	}
	if got := b.contentsOf(n.drain("the revoked messages are delivered again", want...)...); !slices.EqualFunc(got, want, bytes.Equal) {
		b.Fatalf("redelivered %.80q, want %.80q", got, want)
	}
}
