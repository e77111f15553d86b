package componenttest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// checkWriting: single parts and batches arrive unchanged. Equal content under another key is another message.
func checkWriting(b *bench) {
	n := b.start()
	var all [][]byte
	for id, contents := range [][][]byte{b.samples(1, 1), b.samples(2, 4), b.samples(1, 1)} {
		b.expectResults(n.write(n.parts(id, contents...)), contents)
		all = append(all, contents...)
		b.expectReceived("after a successful call", all, false)
	}
}

// checkRepeatAfterCrash: a master crashes before it has recorded a write, and the next one repeats the write.
func checkRepeatAfterCrash(b *bench) {
	if b.Received == nil && !b.definition.Spec.Capabilities.RemovesDuplicates {
		b.Skipf("the service has no receiver")
	}
	b.needReceived("RemovesDuplicates")
	want := b.samples(1, 3)
	old := b.startMortal()
	old.write(old.parts(1, want[0]))
	old.write(old.parts(2, want[1:]...)[:1])
	removes := old.capabilities().RemovesDuplicates
	if b.Lags {
		b.expectReceived("before a crash", want[:2], false)
	}
	old.crash()
	b.expectReceived("after a crash", want[:2], false)

	next := b.start()
	next.write(next.repeated(next.parts(1, want[0])))
	next.write(next.repeated(next.parts(2, want[1:]...)))
	b.expectReceived("after the next master has repeated the writes", want, !removes)
}

// checkLostAnswer: the receiver gets a write, its answer is lost, and the same instance tries again.
func checkLostAnswer(b *bench) {
	if b.Received == nil && b.Stall == nil {
		b.Skipf("the service has no receiver")
	}
	n := b.start()
	n.write(n.parts(1, b.Sample(1)))
	if b.Stall == nil {
		n.write(n.parts(2, b.Sample(2)))
	} else {
		end := b.begin(b.Stall)
		err := n.sendBriefly("a call that gets no answer returns after its cancellation", attempt, n.parts(2, b.Sample(2)))
		end()
		if !isTemporary(err) {
			b.Fatalf("without an answer the result must be a temporary failure, but is: %v", err)
		}
	}
	b.expectResults(n.writeUntil("the repeat succeeds", n.repeated(n.parts(2, b.Sample(2)))), b.samples(2, 2))
	b.expectReceived("after the repeat", b.samples(1, 2), !n.capabilities().RemovesDuplicates)
}

func (n *node) sendBriefly(what string, timeout time.Duration, parts []*component.Message) error {
	n.Helper()
	return n.briefly(what, timeout, func(ctx context.Context) error {
		_, err := n.send(ctx, parts)
		return err
	})
}

// checkFencing: a master that was frozen writes after its successor. Its Host still reports that it leads.
func checkFencing(b *bench) {
	if !b.definition.Spec.Capabilities.Fences {
		b.Skipf("the component does not declare Fences")
	}
	b.needReceived("Fences")
	old := b.start()
	old.write(old.parts(1, b.Sample(1)))
	if !old.capabilities().Fences {
		b.Skipf("the component does not fence with these options")
	}
	next := b.start()
	next.write(next.parts(2, b.Sample(2)))

	late := b.await("the old master's write returns", func(ctx context.Context) error {
		_, err := old.persistently(ctx, old.parts(3, b.Sample(3)))
		return err
	})
	if component.ClassOf(failureOf(late, 0)) != component.ClassFenced {
		b.Fatalf("a write of term %s after one of term %s must be fenced, but its result is: %v", old.term, next.term, late)
	}
	if fenced, is := errors.AsType[*component.FencedError](late); is && !fenced.By.IsZero() && fenced.By != next.term {
		b.Fatalf("the write was fenced by term %s, but the failure names %s", next.term, fenced.By)
	}
	next.writeUntil("the new master can still write", next.parts(4, b.Sample(4)))
	b.expectReceived("after a fenced write", append(b.samples(1, 2), b.Sample(4)), false)
}

// checkReceiverOutage: an unreachable receiver is a temporary failure, before and after Open, and the instance recovers.
func checkReceiverOutage(b *bench) {
	if b.Outage == nil {
		b.Skipf("the fixture has no Outage")
	}
	n := b.startDuringOutage()
	n.write(n.parts(1, b.Sample(1)))
	end := b.begin(b.Outage)
	err := n.sendBriefly("a call returns after its cancellation", attempt, n.parts(2, b.Sample(2)))
	n.askStatus()
	end()
	if !isTemporary(err) {
		b.Fatalf("during an outage the result must be a temporary failure, but is: %v", err)
	}
	b.expectResults(n.writeUntil("the component recovers from the outage", n.repeated(n.parts(2, b.Sample(2)))), b.samples(2, 2))
	b.expectReceived("after the outage", b.samples(1, 2), !n.capabilities().RemovesDuplicates)
}

// checkBadContent: refused content is a content failure, the result for a batch is true for each part, and later messages succeed.
func checkBadContent(b *bench) {
	if b.Bad == nil {
		b.Skipf("the fixture has no Bad content")
	}
	n := b.start()
	n.write(n.parts(1, b.Sample(1)))
	want := b.samples(1, 1)
	for i, contents := range [][][]byte{{b.Bad}, {b.Sample(2), b.Bad, b.Sample(3)}} {
		err := b.await("a call with bad content returns", func(ctx context.Context) error {
			_, err := n.send(ctx, n.parts(2+i, contents...))
			return err
		})
		for part, content := range contents {
			failure := failureOf(err, part)
			switch bad := part == len(contents)/2; {
			case bad && !component.IsContent(failure):
				b.Fatalf("bad content must be a content failure, or the node would retry it for ever; the result is: %v", failure)
			case !bad && component.IsContent(failure) && b.Atomic:
			case !bad && component.IsContent(failure):
				b.Fatalf("the good part %d is refused together with the bad one; report the parts separately, or set Fixture.Atomic: %v", part+1, err)
			case !bad && failure != nil:
				n.write(n.parts(2+i, contents...)[part : part+1])
				fallthrough
			case !bad:
				want = append(want, content)
			}
		}
	}
	n.writeUntil("a message after bad content succeeds", n.parts(4, b.Sample(4)))
	b.expectReceived("after bad content", append(want, b.Sample(4)), false)
}

// checkCancelledWrite: a cancelled call returns, reports success only for what the receiver has, and leaves the instance usable.
func checkCancelledWrite(b *bench) {
	n := b.start()
	want := b.samples(1, 8)
	for i, content := range want {
		err := n.sendBriefly("a call returns after its cancellation", time.Duration(i)*200*time.Microsecond, n.parts(i, content))
		if err == nil {
			continue
		}
		if !isTemporary(err) {
			b.Fatalf("a cancellation must be a temporary failure, but the result is: %v", err)
		}
		n.writeUntil("a call after a cancelled one succeeds", n.repeated(n.parts(i, content)))
	}
	b.expectReceived("after cancelled calls", want, !n.capabilities().RemovesDuplicates)
}

// checkConcurrentWrites: calls from several goroutines do not disturb each other.
func checkConcurrentWrites(b *bench) {
	const workers, each = 8, 4
	n := b.start()
	want := b.samples(1, workers*each)
	results, errs := make([][][]byte, len(want)), make([]error, len(want))
	_ = b.await("all concurrent calls succeed", func(ctx context.Context) error {
		var working sync.WaitGroup
		for worker := range workers {
			working.Go(func() {
				for i := worker; i < len(want); i += workers {
					n.askStatus()
					results[i], errs[i] = n.persistently(ctx, n.parts(i, want[i]))
				}
			})
		}
		working.Wait()
		return nil
	})
	if err := errors.Join(errs...); err != nil {
		b.Fatalf("concurrent use failed: %v", err)
	}
	for i := range want {
		b.expectResults(results[i], want[i:i+1])
	}
	b.expectReceived("after concurrent calls", want, false)
}

// checkPurity: a pure service has no effect on a receiver, and needs no server.
func checkPurity(b *bench) {
	n := b.start()
	if !n.capabilities().Pure {
		b.Skipf("the service does not declare Pure")
	}
	if b.Outage != nil {
		b.begin(b.Outage)
	}
	for range 2 {
		b.expectResults(n.writeUntil("a pure service succeeds without a server", n.parts(1, b.Sample(1))), b.samples(1, 1))
	}
	b.expectReceived("of a pure service", nil, false)
}
