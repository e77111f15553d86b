package adapter_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// slowWhenFixed is a service that fails until it is fixed, and then takes a time for each message.
type slowWhenFixed struct {
	mu    sync.Mutex
	takes time.Duration
}

func (s *slowWhenFixed) fix(takes time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takes = takes
}

func (s *slowWhenFixed) process(ctx context.Context, b *batch) ([]ports.Batch, error) {
	s.mu.Lock()
	takes := s.takes
	s.mu.Unlock()
	if takes == 0 {
		return mark(ctx, b)
	}
	time.Sleep(takes)
	return upper(ctx, b)
}

// withFailed starts a workflow in which the messages a to d have failed.
func withFailed(t *testing.T, w *world, pool string) (*adapter.Adapter, *slowWhenFixed) {
	t.Helper()
	service, source := &slowWhenFixed{}, w.source()
	w.failed, w.factory.services = newFailedStore(w), map[string]serviceFunc{"bad": service.process}
	a := w.start(t, workflowText("on-error: store", pool, "services: [{id: bad, do: x}]"))
	for _, id := range []string{"a", "b", "c", "d"} {
		source.put(id)
		synctest.Wait()
	}
	return a, service
}

func TestRetryBatchUsesThePool(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, service := withFailed(t, w, "pool: 4")
		defer stop(t, a)
		service.fix(time.Second)
		began := time.Now()
		outcomes := a.RetryBatch(t.Context(), []string{"a", "b", "unknown", "c", "d"}, time.Minute)
		if len(outcomes) != 5 || time.Since(began) != time.Second || len(w.failed.items) != 0 {
			t.Fatalf("%+v after %s", outcomes, time.Since(began))
		}
		for i, o := range outcomes {
			if unknown := i == 2; unknown != errors.Is(o.Refused, ports.ErrNoSuchFailed) || unknown == (o.State == adapter.RetryDone) {
				t.Errorf("%d: %+v", i, o)
			}
		}
	})
}

// With one worker the order is kept, the source is served between two retries, and a slow batch returns early.
func TestRetryBatchSharesOneWorker(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, service := withFailed(t, w, "pool: 1")
		defer stop(t, a)
		service.fix(900 * time.Millisecond)
		time.AfterFunc(time.Millisecond, func() { w.source().put("new") })
		outcomes := a.RetryBatch(t.Context(), []string{"a", "b", "c", "d"}, time.Minute)
		if len(outcomes) != 3 || len(w.failed.items) != 1 {
			t.Errorf("%+v", outcomes)
		}
		var order []int
		for _, call := range []string{"A as a", "NEW as new", "B as b", "C as c"} {
			order = append(order, slices.Index(w.calls(), "produce files/w/producer "+call))
		}
		if order[0] < 0 || !slices.IsSorted(order) {
			t.Error(w.calls())
		}
	})
}

// A stop ends a batch. Its other messages get no error that blames their workflow.
func TestRetryBatchEndsWithTheTerm(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, service := withFailed(t, w, "pool: 1")
		service.fix(500 * time.Millisecond)
		result := make(chan []adapter.BatchOutcome)
		go func() { result <- a.RetryBatch(t.Context(), []string{"a", "b", "c", "d"}, time.Minute) }()
		synctest.Wait()
		stop(t, a)
		if outcomes := <-result; len(outcomes) != 1 || outcomes[0].State != adapter.RetryDone || len(w.failed.items) != 3 {
			t.Errorf("%+v", outcomes)
		}
	})
}
