package adapter_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// Nor when the workflow is built anew meanwhile, which has the next message in hand already.
func TestOrderOverRestarts(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.idempotent["files/w/producer"] = true
		w.factory.traits = map[string]ports.Traits{"orders/files/w/consumer": {Transient: true}}
		for range 30 {
			w.fail["produce files/w/producer a as a"] = append(w.fail["produce files/w/producer a as a"], errors.New("away"))
		}
		w.source().put("a", "b", "c")
		a := w.start(t, workflowText("restart: {after: 3, delay: 1s}"))
		time.Sleep(time.Hour)
		synctest.Wait()
		var produced string
		for _, call := range w.calls() {
			if rest, is := strings.CutPrefix(call, "produce files/w/producer "); is {
				produced += rest[:1]
			}
		}
		if want := strings.Repeat("a", 31) + "bc"; produced != want || a.Status().Workflows[0].Restarts < 5 {
			t.Errorf("%s, want %s", produced, want)
		}
		if got, want := a.Status().Workflows[0].Account, (stats.Account{Received: 3, Produced: 3}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
		stop(t, a)
	})
}

// With a pool of one nobody overtakes a message whose receiver is away, however long that takes.
func TestOrderWhileTheReceiverIsAway(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.idempotent["files/w/producer"] = true
		for range 30 {
			w.fail["produce files/w/producer a as a"] = append(w.fail["produce files/w/producer a as a"], errors.New("away"))
		}
		w.source().put("a", "b", "c")
		close(w.source().input)
		a := w.start(t, workflowText("restart: {after: 0}"))
		<-a.Done()
		var produced string
		for _, call := range w.calls() {
			if rest, is := strings.CutPrefix(call, "produce files/w/producer "); is {
				produced += rest[:1]
			}
		}
		if want := strings.Repeat("a", 31) + "bc"; produced != want {
			t.Errorf("%s, want %s", produced, want)
		}
		stop(t, a)
	})
}
