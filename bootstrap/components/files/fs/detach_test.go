package fs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/plugins/component"
)

// hungConsumer ignores its context, and delivers what it is sent.
type hungConsumer struct {
	component.Consumer
	files  chan string
	closed bool
}

func (h *hungConsumer) Receive(context.Context) (*component.Delivery, error) {
	return &component.Delivery{ID: <-h.files}, nil
}

func (h *hungConsumer) Close(context.Context) error {
	h.closed = true
	return nil
}

func TestHungCallIsLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d detacher
		share := &hungConsumer{files: make(chan string)}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		hang := func() {
			if _, err := d.receive(ended, share); !errors.Is(err, context.Canceled) {
				t.Fatalf("receive: %v", err)
			}
		}
		hang()
		share.files <- "late"
		if got, err := d.receive(t.Context(), share); err != nil || got.ID != "late" {
			t.Errorf("the late file was not delivered: %v, %v", got, err)
		}
		hang()
		if err := d.close(t.Context(), share); !errors.Is(err, errHung) || share.closed {
			t.Errorf("close during a call: %v, closed: %v", err, share.closed)
		}
		close(share.files)
		if synctest.Wait(); !share.closed {
			t.Error("the consumer was not closed when the share returned")
		}
	})
}
