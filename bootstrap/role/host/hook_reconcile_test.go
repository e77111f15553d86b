package host

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestReconcilingHook: the label of a pod becomes right after an outage and after it was overwritten, and a role that has passed is never set.
func TestReconcilingHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // guards down and labels
		var down bool
		var labels []HookRole
		h := newHooks(&HookConfig{Timeout: 30 * time.Second, Reconcile: 10 * time.Second, Run: func(ctx context.Context, e HookEvent) error {
			for ctx.Err() == nil {
				mu.Lock()
				up := !down
				if up {
					labels = append(labels, e.Role)
				}
				mu.Unlock()
				if up {
					return nil
				}
				select {
				case <-time.After(time.Second):
				case <-ctx.Done():
				}
			}
			return errors.New("no answer")
		}}, slog.New(slog.DiscardHandler))
		// pass lets time pass with the server up or down, and checks which labels were set meanwhile.
		pass := func(d time.Duration, isDown bool, want ...HookRole) {
			t.Helper()
			mu.Lock()
			down = isDown
			mu.Unlock()
			time.Sleep(d)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(slices.Compact(labels), want) {
				t.Errorf("labels %v, want %v", labels, want)
			}
			labels = nil
		}
		h.become(HookEvent{Role: HookStandby})
		var running sync.WaitGroup
		running.Go(func() { h.run(t.Context()) })
		pass(time.Second, false, HookStandby)
		pass(8*time.Second, false)
		pass(2*time.Second, false, HookStandby)

		pass(0, true)
		h.become(HookEvent{Role: HookMaster})
		pass(5*time.Minute+time.Second/2, true)
		pass(time.Second, false, HookMaster)

		pass(15*time.Second, true)
		h.become(HookEvent{Role: HookStandby, Master: "other"})
		pass(time.Second/2, true)
		pass(time.Minute, false, HookStandby)

		h.end("test")
		running.Wait()
		pass(time.Minute, false, HookStopped)
	})
}
