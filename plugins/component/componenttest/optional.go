package componenttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// checkConnectionTest: a test succeeds beside a master without disturbing it, moves no message, and fails if the server cannot be used.
func checkConnectionTest(b *bench) {
	if _, is := b.newNode(b.local).instance.(component.ConnectionTester); !is {
		b.Skipf("the component is no ConnectionTester")
	}
	consumes := b.definition.Spec.Kind == component.KindConsumer
	if consumes {
		b.put(b.Sample(1))
	}
	master, standby := b.start(), b.newNode(b.definition)
	switch err := b.await("TestConnection returns", standby.testConnection); {
	case errors.Is(err, component.ErrNoConnectionTest):
		b.Skipf("the options allow no connection test")
	case err != nil:
		b.Fatalf("TestConnection failed although the server works: %v", err)
	}
	if consumes {
		master.drain("the master gets the message that waited during a connection test", b.Sample(1))
	} else if b.Received != nil {
		if received, err := b.Received(); err != nil || len(received) > 0 {
			b.Fatalf("TestConnection must write nothing, but the receiver has %.80q (error: %v)", received, err)
		}
	}
	master.work(2)
	master.close()

	if b.ConnectsOnly {
		return
	}
	if b.Denied != "" {
		if n, err := b.build(b.definition, b.Denied); err == nil && b.briefly("TestConnection returns", 20*attempt, n.testConnection) == nil {
			b.Fatalf("TestConnection succeeded with a wrong login")
		}
	}
	if b.Outage != nil {
		defer b.begin(b.Outage)()
		if b.briefly("TestConnection returns after its cancellation", 5*attempt, standby.testConnection) == nil {
			b.Fatalf("TestConnection succeeded during an outage")
		}
	}
}

func (n *node) testConnection(ctx context.Context) error {
	return component.TestConnection(ctx, n.instance)
}

// checkBacklog: messages that wait are counted, and acknowledged ones are not. A consumer need not count what it has read ahead, so the
// first measurement may be 0.
func checkBacklog(b *bench) {
	if _, is := b.newNode(b.local).instance.(component.Backlogger); !is {
		b.Skipf("the consumer is no Backlogger")
	}
	b.needPut()
	want := b.samples(1, 3)
	b.put(want...)
	n := b.start()
	first := n.next("a message is delivered")
	n.awaitBacklog("the consumer reports a backlog", int64(len(want)), false)
	n.mustSettle(first, nil)
	for got := len(b.contentsOf(first)); got < len(want); {
		delivery := n.next("a message is delivered")
		n.mustSettle(delivery, nil)
		got += len(b.contentsOf(delivery))
	}
	n.awaitBacklog("the backlog of an empty source is 0", 0, true)
}

// awaitBacklog waits for a measurement of at most so many messages. With receiving, it calls Receive meanwhile, as the node would.
func (n *node) awaitBacklog(what string, most int64, receiving bool) {
	n.Helper()
	backlogger, _ := n.instance.(component.Backlogger)
	n.retry(what, func(ctx context.Context) error {
		backlog, measured := backlogger.Backlog()
		switch {
		case measured && (backlog.Messages < 0 || backlog.Oldest.After(time.Now().Add(time.Minute))):
			return violationError(fmt.Sprintf("the backlog is impossible: %+v", backlog))
		case measured && backlog.Messages <= most:
			return nil
		case receiving:
			n.takeOne(ctx)
		}
		return fmt.Errorf("the backlog is %+v (measured: %t)", backlog, measured)
	})
}

// takeOne acknowledges and returns the next delivery, or nil if none arrives soon.
func (n *node) takeOne(ctx context.Context) *component.Delivery {
	soon, cancel := context.WithTimeout(ctx, attempt)
	defer cancel()
	delivery, err := n.receive(soon)
	if n.show(err) == nil {
		_ = n.settle(ctx, delivery, nil)
	}
	return delivery
}

// checkSharedWork: consumers without a term and a mirror together deliver every message, and one continues what a crashed one has held.
func checkSharedWork(b *bench) {
	if !b.definition.Spec.Capabilities.SharesWork {
		b.Skipf("the consumer does not declare SharesWork")
	}
	b.needPut()
	b.allNodes, b.Options = true, cmp.Or(b.Shared, b.Options)
	if n, err := b.build(b.definition, b.Options); b.Shared == "" && (err != nil || !n.capabilities().SharesWork) {
		b.Skipf("the consumer does not share work with these options; set Fixture.Shared")
	}
	old := b.startMortal()
	b.put(b.Sample(0))
	held := old.next("a message is delivered")
	nodes, want := []*node{b.start(), b.start()}, b.samples(0, 8)
	b.put(want[1:]...)
	old.crash()
	var got []*component.Delivery
	_ = b.await("the other nodes get all messages, also that of a node that has crashed", func(ctx context.Context) error {
		for i := 0; len(count(b.contentsOf(got...))) < len(want) && ctx.Err() == nil; i++ {
			if delivery := nodes[i%len(nodes)].takeOne(ctx); delivery != nil {
				got = append(got, delivery)
			}
		}
		return nil
	})
	b.compare("delivered", b.contentsOf(got...), want, true)
	if old.capabilities().Redelivers {
		b.expectAgain(held, got)
	}
}
