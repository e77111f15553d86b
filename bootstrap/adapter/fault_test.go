package adapter_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// A delivery with a fault is stored and acknowledged. No step gets it, and the next message is not affected.
func TestDeliveryWithFault(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		source := w.source()
		a := w.start(t, workflowText("services: [{id: check, do: x}]"))
		d := source.delivery("doubtful")
		d.Fault = &component.ContentError{Err: errors.New("it may be a repeat")}
		source.input <- d
		source.put("next")
		time.Sleep(time.Minute)
		synctest.Wait()
		if !w.has("store put doubtful") || !w.has("settle doubtful ok") || w.has("process check doubtful") || !w.has("produce files/w/producer next as next") {
			t.Error(strings.Join(w.calls(), "\n"))
		}
		stop(t, a)
	})
}
