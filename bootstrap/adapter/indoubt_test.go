package adapter_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
)

// The role is lost before each call of an action in turn. Its error may deny the change only if the mirror lacks it.
func TestRoleIsLostDuringAnAction(t *testing.T) {
	for name, action := range map[string]struct {
		setting string
		// commit is the call that makes the change.
		commit string
		do     func(*testing.T, *adapter.Adapter) error
	}{
		"a forced drop": {slowRetries, "mirror done a", func(t *testing.T, a *adapter.Adapter) error {
			_, err := a.Drop(t.Context(), "a", force())
			return err
		}},
		"a move": {slowRetries, "mirror held a", func(t *testing.T, a *adapter.Adapter) error {
			_, err := a.Fail(t.Context(), "a", "by order")
			return err
		}},
		"the drop of a failed message": {"retry: {max: 0}", "mirror done a", func(t *testing.T, a *adapter.Adapter) error {
			return a.DropFailed(t.Context(), "a")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			doubts := 0
			for at, more := 1, true; more; at++ {
				scenario(t, func(t *testing.T, w *world) {
					w.failed = newFailedStore(w)
					w.plan("produce files/w/producer a as a", errors.New("409"))
					w.source().put("a")
					a := w.start(t, workflowText(action.setting, "acknowledge: early", "on-error: store"))
					synctest.Wait()
					w.mu.Lock()
					w.count, w.shutAt, w.quiet = 0, at, true
					w.mu.Unlock()
					err := action.do(t, a)
					switch {
					case errors.Is(err, adapter.ErrInDoubt):
						doubts++
					case (err == nil) != w.has(action.commit):
						t.Errorf("shut before call %d: got %v after %v", at, err, w.calls())
					}
					w.mu.Lock()
					more = w.shut
					w.mu.Unlock()
					stop(t, a)
				})
			}
			if doubts == 0 {
				t.Error("the change was never in doubt")
			}
		})
	}
}
