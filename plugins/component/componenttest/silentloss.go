package componenttest

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

// This file checks the rules against silent loss. Each check needs an optional field of the fixture, so a component that has passed an
// earlier suite still passes. The rule that only a confirmed write succeeds is in checkLostAnswer and checkRepeatAfterCrash.

// checkAmended: the node skips a delivery with a known ID and Digest, so other content must differ in one of them.
func checkAmended(b *bench) {
	if b.Amend == nil {
		b.Skipf("the fixture has no Amend")
	}
	n := b.start()
	b.put(b.Sample(1))
	first := n.drain("a message is delivered", b.Sample(1))[0]
	if err := b.Amend(b.Sample(2)); err != nil {
		b.Fatalf("the fixture's Amend failed: %v", err)
	}
	later := n.drain("the amended message is delivered", b.Sample(2))
	if amended := later[len(later)-1]; amended.ID != "" && amended.ID == first.ID && amended.Digest == first.Digest {
		b.Fatalf("the amended message has the ID %q and the Digest of the first, so the node would drop it", first.ID)
	}
}

// checkUnusable: what a consumer cannot take becomes a failed message, or shows in health as backlog.
func checkUnusable(b *bench) {
	if b.PutUnusable == nil {
		b.Skipf("the fixture has no PutUnusable")
	}
	if err := b.PutUnusable(); err != nil {
		b.Fatalf("the fixture's PutUnusable failed: %v", err)
	}
	n := b.start()
	b.retry("the unusable message has a Fault or counts as backlog", func(ctx context.Context) error {
		if delivery := n.takeOne(ctx); delivery != nil && delivery.Fault != nil {
			return nil //nolint:nilerr // the fault is the expected result
		}
		if backlogger, is := n.instance.(component.Backlogger); is {
			if backlog, measured := backlogger.Backlog(); measured && backlog.Messages > 0 {
				return nil
			}
		}
		return errors.New("nothing shows it")
	})
}

// checkMarkedRepeat: a write that the next master repeats has the same key and is marked. A new one has another key.
func checkMarkedRepeat(b *bench) {
	if b.Arrivals == nil {
		b.Skipf("the fixture has no Arrivals")
	}
	old := b.start()
	old.write(old.parts(1, b.Sample(1)))
	old.close()
	next := b.start()
	repeat := next.parts(1, b.Sample(1))
	repeat[0].PossibleDuplicate = true
	next.write(repeat)
	next.write(next.parts(2, b.Sample(2)))
	b.expectReceived("after a repeat", b.samples(1, 2), true)
	arrivals, err := b.Arrivals()
	if err != nil || len(arrivals) < 2 {
		b.Fatalf("the fixture's Arrivals has returned %d writes, and the error %v", len(arrivals), err)
	}
	for i, a := range arrivals {
		for _, other := range arrivals[:i] {
			switch same := slices.Equal(a.Content, other.Content); {
			case same && !a.Marked && !other.Marked:
				b.Fatalf("%.80q has arrived twice without a mark", a.Content)
			case same && a.Key != other.Key:
				b.Fatalf("%.80q has arrived under the keys %q and %q", a.Content, a.Key, other.Key)
			case !same && a.Key == other.Key && a.Key != "":
				b.Fatalf("two messages have arrived under the key %q", a.Key)
			}
		}
	}
}

// checkForbidden: the constructor refuses what the documentation rules out, or Survey reports it.
func checkForbidden(b *bench) {
	if len(b.Forbidden) == 0 {
		b.Skipf("the fixture has no Forbidden options")
	}
	for _, options := range b.Forbidden {
		n, err := b.build(b.local, options)
		if err != nil {
			continue
		}
		if surveyor, is := n.instance.(component.Surveyor); !is || len(surveyor.Survey()) == 0 {
			b.Errorf("the forbidden options %s are accepted without a finding", options)
		}
	}
}
