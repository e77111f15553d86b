package adapter_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/plugins/component"
)

const slowRetries = "retry: {max: 9, delay: 1h, max-delay: 1h}"

func TestFailFreesTheWorkflow(t *testing.T) {
	conflict := errors.New("409")
	for name, test := range map[string]struct {
		settings []string
		failure  error
		stored   []string
	}{
		"between two attempts":     {[]string{slowRetries}, conflict, []string{"m"}},
		"in a window":              {[]string{slowRetries, "window: 4"}, conflict, []string{"m"}},
		"with an on-error":         {[]string{slowRetries, "on-error: {out: {}}"}, conflict, []string{"m"}},
		"with on-error: source":    {[]string{slowRetries, "on-error: source"}, conflict, []string{"m"}},
		"in a service":             {[]string{"services: [{id: slow, do: x}]"}, nil, []string{"m"}},
		"after a partial delivery": {[]string{slowRetries}, &component.PartErrors{Failed: map[int]error{1: conflict, 2: conflict}}, []string{"m!1.2", "m!1.3"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				stile := newTurnstile()
				w.failed, w.factory.services = newFailedStore(w), map[string]serviceFunc{"slow": stile.pass}
				w.plan("produce files/w/producer a|b|c as m", test.failure)
				w.deliverText("m", "a|b|c")
				w.source().put("next")
				a := w.start(t, workflowText(test.settings...))
				synctest.Wait()
				if stored, err := a.Fail(within(t, time.Second), "m", "by order"); err != nil || stored != len(test.stored) {
					t.Errorf("%d, %v", stored, err)
				}
				close(stile.open)
				synctest.Wait()
				first := w.failed.items[test.stored[0]]
				if !slices.Equal(slices.Sorted(maps.Keys(w.failed.items)), test.stored) || w.number("settle m ok") != 1 || !w.done["next"] {
					t.Error(w.calls())
				}
				if !strings.HasPrefix(first.Error, "by order") || test.failure != nil && (!first.PossibleDuplicate || !strings.Contains(first.Error, "409")) {
					t.Errorf("%+v", first)
				}
				if outcome, err := a.RetryFailed(t.Context(), first.MessageID); err != nil || outcome.State != adapter.RetryDone {
					t.Errorf("%+v, %v", outcome, err)
				}
				stop(t, a)
			})
		})
	}
}

func TestFailWithAFullStore(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.plan("produce files/w/producer a as a", errors.New("409"))
		w.plan("store put a", errDisk)
		w.source().put("a")
		a := w.start(t, workflowText(slowRetries, "acknowledge: early"))
		synctest.Wait()
		if _, err := a.Fail(t.Context(), "a", "by order"); !errors.Is(err, adapter.ErrNotMoved) || !errors.Is(err, errDisk) {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if synctest.Wait(); !w.done["a"] || len(w.failed.items) > 0 {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}
