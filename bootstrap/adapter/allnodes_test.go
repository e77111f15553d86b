package adapter_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// The sender of the second request must not be acknowledged, because the store keeps the first.
func TestAdoptRefusesOtherContent(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, _ := withFailed(t, w, "pool: 1")
		defer stop(t, a)
		failed, err := w.failed.Get(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		failed.MessageID = "request"
		for i, c := range []struct {
			digest string
			want   error
		}{{"one", nil}, {"one", nil}, {"two", ports.ErrIDReused}} {
			failed.Receipt = c.digest
			if err := a.Adopt(t.Context(), failed); !errors.Is(err, c.want) {
				t.Errorf("hand-over %d: %v, want %v", i+1, err, c.want)
			}
			synctest.Wait()
		}
		if kept, err := w.failed.Get(t.Context(), "request"); err != nil || kept.Receipt != "one" || !kept.PossibleDuplicate {
			t.Errorf("the store has %+v, %v", kept, err)
		}
	})
}
