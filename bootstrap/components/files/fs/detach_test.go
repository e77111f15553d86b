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

func (*hungConsumer) FillBuffer(context.Context) {}

func (*hungConsumer) ReceiveBuffered(context.Context) *component.Delivery { return nil }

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

func TestHungWriteBlocksItsFolderUntilItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung, share, part := newHungWrites(), make(chan struct{}), &component.Message{}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		write := func(_ context.Context, group []component.Write) []error {
			<-share
			group[0].Parts[0].Answer = "written"
			return []error{nil}
		}
		if err := hung.produce(ended, "out", []component.Write{{Parts: []*component.Message{part}}}, write)[0]; !errors.Is(err, context.Canceled) {
			t.Fatalf("produce: %v", err)
		}
		next := &Producer{config: ProducerConfig{Directory: "out", hung: hung}}
		closeErr := hung.close("out", func() error { <-share; return nil })
		for i, err := range []error{closeErr, next.Open(t.Context()), next.Produce(ended, nil), next.TestConnection(t.Context())} {
			if !errors.Is(err, errHung) {
				t.Errorf("call %d beside the hung write: %v", i, err)
			}
		}
		go func() {
			if err := hung.await(t.Context(), "out"); err != nil {
				t.Errorf("the next write has not waited: %v", err)
			}
		}()
		synctest.Wait()
		close(share)
		if synctest.Wait(); hung.check("out") != nil || part.Answer != "" {
			t.Errorf("after the late write: %v, answer %q", hung.check("out"), part.Answer)
		}
	})
}

func TestHungOpenIsClosedWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d detacher
		share := &hungConsumer{files: make(chan string)}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := openDetached(ended, func(context.Context) error { <-share.files; return nil }, d.pending.Store); !errors.Is(err, errHung) {
			t.Errorf("open: %v", err)
		}
		if err := d.close(t.Context(), share); !errors.Is(err, errHung) || share.closed {
			t.Errorf("close during the call: %v, closed: %v", err, share.closed)
		}
		close(share.files)
		if synctest.Wait(); !share.closed {
			t.Error("the consumer was not closed when the share returned")
		}
	})
}
