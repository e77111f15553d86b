package componentrpc

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// counting returns a producer that counts its writes. The content "wait" blocks until the cancellation.
func counting() (*fake, *atomic.Int32) {
	writes := &atomic.Int32{}
	return &fake{produce: func(ctx context.Context, parts []*component.Message) error {
		if writes.Add(1); string(parts[0].Content) == "wait" {
			<-ctx.Done()
		}
		return ctx.Err()
	}}, writes
}

func TestCrashDuringProduce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, writes := counting()
		r := newRig[component.Producer](t.Context(), t, f.define(component.KindProducer), component.Env{})
		result := inBackground(func() error { return r.instance.Produce(t.Context(), one("wait")) })
		synctest.Wait()
		r.process.Kill("crash")
		if err := <-result; err == nil || component.ClassOf(err) != component.ClassTemporary || errors.Is(err, component.ErrNotSent) {
			t.Errorf("got %v, want a failure after which the message may have been sent", err)
		}
		if connector, _ := r.instance.(component.Connector); connector.Unconnected() == nil {
			t.Error("the missing plugin is not reported")
		}

		result = inBackground(func() error { return r.instance.Produce(t.Context(), one("a")) })
		synctest.Wait()
		r.restart(t.Context(), t)
		if must(t, <-result); writes.Load() != 2 || f.opened.Load() != 2 {
			t.Errorf("%d writes and %d opens, want 2 of each", writes.Load(), f.opened.Load())
		}
	})
}

func TestWhileThePluginIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, writes := counting()
		stopping, stop := context.WithCancel(t.Context())
		defer stop()
		node := &fakeHost{}
		ctx := component.WithHost(t.Context(), node)
		r := newRig[component.Producer](ctx, t, f.define(component.KindProducer), component.Env{})
		r.process.Kill("crash")
		synctest.Wait()

		time.AfterFunc(time.Hour, stop)
		if err := r.instance.Produce(component.WithHost(ctx, &fakeHost{stopping: stopping}), one("a")); !errors.Is(err, component.ErrNotSent) {
			t.Errorf("at a stop: got %v, want ErrNotSent", err)
		}
		r.GivenUp(errors.New("five crashes"))
		if err := r.instance.Produce(ctx, one("a")); err == nil || !strings.Contains(err.Error(), "plugin fakes is not running: five crashes") {
			t.Errorf("given up: got %v", err)
		}
		node.deposed.Store(true)
		r.restart(ctx, t)
		if err := r.instance.Produce(ctx, one("a")); !errors.Is(err, component.ErrNotLeading) || f.opened.Load() != 1 || writes.Load() != 0 {
			t.Errorf("behind a closed gate: got %v, %d opens, %d writes", err, f.opened.Load(), writes.Load())
		}
	})
}

func TestCrashDuringReceive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var acknowledged atomic.Int32
		source := make(chan string, 1)
		f := &fake{receive: func(ctx context.Context) (*component.Delivery, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case id := <-source:
				return &component.Delivery{ID: id, Parts: one(id), Settle: func(_ context.Context, failure error) error {
					if failure == nil {
						acknowledged.Add(1)
					} else {
						source <- id
					}
					return nil
				}}, nil
			}
		}}
		r := newRig[component.Consumer](t.Context(), t, f.define(component.KindConsumer), component.Env{})
		source <- "a"
		first, err := r.instance.Receive(t.Context())
		must(t, err)
		var second *component.Delivery
		result := inBackground(func() (err error) {
			second, err = r.instance.Receive(t.Context())
			return err
		})
		synctest.Wait()
		r.process.Kill("crash")
		synctest.Wait()
		r.restart(t.Context(), t)
		must(t, <-result)
		// Both deliveries have the same handle, in different processes.
		if err := first.Settle(t.Context(), nil); err == nil || acknowledged.Load() != 0 {
			t.Errorf("the delivery of the dead process was settled: %v", err)
		}
		if must(t, second.Settle(t.Context(), nil)); second.ID != "a" || acknowledged.Load() != 1 {
			t.Errorf("got %q, and %d acknowledgements", second.ID, acknowledged.Load())
		}
	})
}

func TestResultCrossesTheCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{receive: func(ctx context.Context) (*component.Delivery, error) {
			<-ctx.Done()
			return &component.Delivery{ID: context.Cause(ctx).Error(), Parts: one("a")}, nil
		}}
		r := newRig[component.Consumer](t.Context(), t, f.define(component.KindConsumer), component.Env{})
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Hour, func() { cancel(errors.New("the gate is shut")) })
		for range 2 { // the second call begins after the cancellation
			if delivery, err := r.instance.Receive(ctx); err != nil || delivery.ID != "the gate is shut" {
				t.Errorf("got %+v, %v", delivery, err)
			}
		}
	})
}

func TestStoppingAndPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{produce: func(ctx context.Context, parts []*component.Message) error {
			_ = parts[0].Content[0]
			<-component.HostFrom(ctx).Stopping().Done()
			return component.ErrNotSent
		}}
		r := newRig[component.Producer](t.Context(), t, f.define(component.KindProducer), component.Env{})
		if err := r.instance.Produce(t.Context(), one("")); err == nil || !strings.Contains(err.Error(), "panicked") {
			t.Errorf("got %v, want the panic", err)
		}
		stopping, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		if err := r.instance.Produce(component.WithHost(t.Context(), &fakeHost{stopping: stopping}), one("a")); !errors.Is(err, component.ErrNotSent) {
			t.Errorf("got %v, want ErrNotSent", err)
		}
	})
}

func TestHangingPluginIsKilled(t *testing.T) {
	for name, reason := range map[string]string{"frozen": "it has not answered for 10s", "deadlocked": "ignored the cancellation of a call for 10s"} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{}
			r := newRig[component.Producer](t.Context(), t, f.define(component.KindProducer), component.Env{})
			f.produce = func(context.Context, []*component.Message) error {
				<-r.process.exited
				select {
				case <-t.Context().Done(): // a killed process does not answer
				case <-time.After(time.Second):
				}
				return nil
			}
			time.Sleep(time.Hour) // a plugin that answers is left alone
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if name == "frozen" {
				r.process.freeze()
			}
			err := r.instance.Produce(ctx, one("a"))
			if killed := r.process.killed.Load(); !errors.Is(err, errInterrupted) || killed == nil || !strings.Contains(*killed, reason) {
				t.Errorf("%s: got %v, killed: %v", name, err, killed)
			}
		})
	}
}

// TestPluginThawsBehindAClosedGate: the call was sent while the node led, and the plugin reads it afterwards.
func TestPluginThawsBehindAClosedGate(t *testing.T) {
	for _, deposed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f, writes := counting()
			node := &fakeHost{}
			ctx := component.WithHost(t.Context(), node)
			r := newRig[component.Producer](ctx, t, f.define(component.KindProducer), component.Env{})
			thaw := r.process.freeze()
			time.AfterFunc(time.Second, func() {
				node.deposed.Store(deposed)
				thaw()
			})
			err := r.instance.Produce(ctx, one("a"))
			if errors.Is(err, component.ErrNotLeading) != deposed || (writes.Load() == 0) != deposed {
				t.Errorf("deposed=%t: got %v and %d writes", deposed, err, writes.Load())
			}
		})
	}
}

func TestUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{}
		r := newRig[component.Producer](t.Context(), t, f.define(component.KindProducer), component.Env{})
		options, fences := r.definition, r.definition
		options.Spec.Options, fences.Spec.Capabilities.Fences = nil, true
		for want, definition := range map[string]component.Definition{"has no producer fake": f.define(component.KindService), "other capabilities": fences} {
			if err := r.Verify(t.Context(), startProcess(t, definition)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		must(t, r.Up(t.Context(), startProcess(t, options, f.define(component.KindService))))
		if now := r.Definitions(); len(now) != 1 || len(now[0].Spec.Options) != 0 {
			t.Errorf("after the upgrade: %+v", now)
		}
	})
}
