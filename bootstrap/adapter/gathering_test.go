package adapter_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// gathering makes a producer that sends three messages at once, and the rest when no more come.
type gathering struct {
	*factory
	mu      sync.Mutex
	texts   []string
	waiting []chan error
	sent    []string
	refuses int
}

// start runs an adapter file with this factory.
func (g *gathering) start(t *testing.T, w *world, text string, inFlight ...ports.Entry) *adapter.Adapter {
	t.Helper()
	cfg, err := load(t, text)
	if err != nil {
		t.Fatal(err)
	}
	a, err := adapter.New(cfg, g, nil, nil, w.options())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: inFlight})); err != nil {
		t.Fatal(err)
	}
	return a
}

func (g *gathering) Traits(spec ports.Spec) ports.Traits {
	if strings.HasSuffix(spec.Path, "/producer") {
		return ports.Traits{Gathers: 3}
	}
	return g.factory.Traits(spec)
}

func (g *gathering) Producer(spec ports.Spec) (ports.Producer, error) {
	p, err := g.factory.Producer(spec)
	if !strings.HasSuffix(spec.Path, "/producer") {
		return p, err // an on-error
	}
	return gatherer{p, g}, err
}

type gatherer struct {
	ports.Producer
	of *gathering
}

func (p gatherer) Produce(ctx context.Context, b ports.Batch) error {
	g, workflow, done := p.of, ports.CallOf(ctx).Gathering, make(chan error, 1)
	g.mu.Lock()
	g.texts, g.waiting = append(g.texts, b.(*batch).Text), append(g.waiting, done)
	full := len(g.texts) == 3
	g.mu.Unlock()
	if full {
		g.flush(ctx, workflow)
	}
	workflow.Taken()
	select {
	case err := <-done:
		return err
	case <-workflow.Last():
		g.flush(ctx, workflow)
	case <-ctx.Done():
		return ctx.Err()
	}
	return <-done
}

func (g *gathering) flush(ctx context.Context, workflow ports.Gathering) {
	g.mu.Lock()
	texts, waiting := g.texts, g.waiting
	g.texts, g.waiting = nil, nil
	g.mu.Unlock()
	if len(texts) == 0 {
		return
	}
	var err error
	for try := 0; g.refuses > 0; try++ {
		g.refuses--
		if err = workflow.Repeat(ctx, errors.New("away"), try); err != nil {
			break
		}
	}
	if err == nil {
		g.sent = append(g.sent, strings.Join(texts, ""))
	}
	for _, w := range waiting {
		w <- err
	}
}

// With a pool of one the order stays, also if a batch has to be repeated; the rest is sent when no more comes, or at a stop.
func TestGatheringProducer(t *testing.T) {
	for name, ended := range map[string]bool{"end of input": true, "stop": false} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed = newFailedStore(w)
				g := &gathering{factory: w.factory, refuses: 7}
				w.source().put("a", "b", "c", "d", "e", "f", "g")
				if ended {
					close(w.source().input)
				}
				a := g.start(t, w, workflowText("services: [{id: same, do: x}]"))
				time.Sleep(time.Minute)
				synctest.Wait()
				if got := strings.Join(g.sent, " "); got != map[bool]string{true: "abc def g", false: "abc def"}[ended] {
					t.Errorf("sent %q", got)
				}
				stop(t, a)
				if got := strings.Join(g.sent, " "); got != "abc def g" {
					t.Errorf("after the stop %q", got)
				}
				if got, want := a.Status().Workflows[0].Account, (stats.Account{Received: 7, Produced: 7}); got != want {
					t.Errorf("%+v", got)
				}
			})
		})
	}
}

// A message that the source does not deliver again fails when the input has ended. Its place in the row is free again for an operator's.
func TestPlaceInRowAfterTheEnd(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		g := &gathering{factory: w.factory}
		w.source().redelivers = true
		close(w.source().input)
		w.factory.services = map[string]serviceFunc{"check": markBad}
		bad, held := entry("bad", cluster.EntryReceived, "", "bad"), entry("held", cluster.EntryHeld, "", "held")
		w.entries["bad"], w.entries["held"] = bad, held
		a := g.start(t, w, workflowText("services: [{id: check, do: x}]", "on-error: {out: {}}"), bad, held)
		<-a.Done()
		if o, err := a.Release(t.Context(), "held", time.Minute, "me"); err != nil || o.State != adapter.RetryDone {
			t.Errorf("%+v, %v: %q", o, err, w.calls())
		}
		stop(t, a)
	})
}

// A sender that waits for the end of its message hears in time that the receiver is away, and can send it again.
func TestGatheredMessagesAreWaitedFor(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.traits = map[string]ports.Traits{consumerPath: {Forgets: true}}
		g := &gathering{factory: w.factory, refuses: 1000}
		w.source().put("a", "b", "c")
		a := g.start(t, w, workflowText("acknowledge: late"))
		time.Sleep(20 * time.Second)
		synctest.Wait()
		for _, id := range []string{"a", "b", "c"} {
			if !w.has("settle " + id + " failed") {
				t.Errorf("%s: %q", id, w.calls())
			}
		}
		stop(t, a)
	})
}

// The source delivers an id again while that message waits for its batch. The worker with the repeat waits for the id, and must not keep
// the message from producing its next batch.
func TestRepeatDoesNotBlockAGatheredMessage(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services = map[string]serviceFunc{"each": each}
		w.deliverText("m", "a|b")
		w.deliverText("m", "a|b")
		g := &gathering{factory: w.factory}
		a := g.start(t, w, workflowText("services: [{id: each, do: x}]"))
		for range 2 { // the period of the batching ends
			synctest.Wait()
			g.flush(t.Context(), nil)
		}
		synctest.Wait()
		if got := strings.Join(g.sent, " "); got != "a b" || a.Status().Workflows[0].InFlight != 0 {
			t.Errorf("sent %q: %q", got, w.calls())
		}
		stop(t, a)
	})
}
