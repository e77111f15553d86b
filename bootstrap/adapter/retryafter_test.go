package adapter_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// busyError is the failure of a receiver that asks for a pause.
type busyError time.Duration

func (busyError) Error() string               { return "busy" }
func (e busyError) RetryAfter() time.Duration { return time.Duration(e) }

// A step is not repeated before the time that its receiver has asked for.
func TestRetryWaitsAsLongAsTheReceiverAsks(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		const produce = "produce files/w/producer a as a"
		w.plan(produce, busyError(time.Hour))
		source := w.source()
		a := w.start(t, workflowText("retry: {max: 1}"))
		defer stop(t, a)
		source.put("a")
		time.Sleep(time.Hour - time.Second)
		if w.number(produce) != 1 {
			t.Errorf("during the pause: %q", w.calls())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if !w.has("mirror done a") {
			t.Errorf("after the pause: %q", w.calls())
		}
	})
}
