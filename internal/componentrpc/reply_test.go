package componentrpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// recordingHost records the calls for replies and retries.
type recordingHost struct {
	component.Standalone
	calls chan string
}

func (h recordingHost) Render(template string, parts []*component.Message, n int) ([]string, error) {
	return slices.Repeat([]string{fmt.Sprint(template, len(parts), parts[0].Origin)}, n), nil
}

func (h recordingHost) Retrying(failure error, pause time.Duration) {
	h.calls <- fmt.Sprint(failure, " ", pause)
}

func (h recordingHost) Reply(parts []*component.Message) error {
	h.calls <- fmt.Sprintf("%s %d", parts[0].Content, parts[0].Origin)
	return errors.New("too late")
}

func (h recordingHost) Reserve(context.Context, int64) (component.Reservation, error) { return h, nil }
func (h recordingHost) Release()                                                      {}

func (h recordingHost) Grow(_ context.Context, bytes int64) error {
	h.calls <- fmt.Sprint("grow ", bytes)
	return nil
}

func (h recordingHost) expect(t *testing.T, calls ...string) {
	t.Helper()
	for _, want := range calls {
		if got := <-h.calls; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProducerRendersAndReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := recordingHost{calls: make(chan string, 4)}
		ctx := component.WithHost(t.Context(), node)
		f := &fake{produce: func(ctx context.Context, parts []*component.Message) error {
			host := component.HostFrom(ctx)
			text, err := component.Render(ctx, "${! x }", parts)
			must(t, err)
			host.Retrying(errors.New("busy"), time.Second)
			reservation, err := host.Reserve(ctx, 0)
			must(t, errors.Join(err, reservation.Grow(ctx, 7)))
			return host.Reply([]*component.Message{parts[0].Derive([]byte(text))})
		}}
		r := newRig[component.Producer](ctx, t, f.define(component.KindProducer), component.Env{})
		if err := r.instance.Produce(ctx, []*component.Message{{Origin: 5}}); fmt.Sprint(err) != "too late" {
			t.Errorf("Produce returned %v", err)
		}
		node.expect(t, "busy 1s", "grow 7", "${! x }1 5 5")
	})
}

func TestConsumerGetsReplyAndReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := recordingHost{calls: make(chan string, 4)}
		ctx := component.WithHost(t.Context(), node)
		f := &fake{receive: func(context.Context) (*component.Delivery, error) {
			return &component.Delivery{
				Parts: one("request"), Redelivered: true,
				Reply: func(ctx context.Context, parts []*component.Message) {
					text, err := component.Render(ctx, "${! x }", parts)
					node.calls <- fmt.Sprintf("%s %s %v", parts[0].Content, text, err)
				},
				Settle: func(_ context.Context, failure error) error {
					explained, _ := errors.AsType[*component.ExplainedError](failure)
					node.calls <- fmt.Sprint(explained.Reason, errors.Is(failure, component.ErrContinues), errors.Is(failure, component.ErrNotStarted))
					return nil
				},
			}, nil
		}}
		r := newRig[component.Consumer](ctx, t, f.define(component.KindConsumer), component.Env{})
		delivery, err := r.instance.Receive(ctx)
		must(t, err)
		if !delivery.Redelivered {
			t.Error("Redelivered was lost")
		}
		delivery.Reply(ctx, one("response"))
		must(t, delivery.Settle(ctx, &component.ExplainedError{Reason: "why:", Err: errors.Join(component.ErrContinues, component.ErrNotStarted)}))
		node.expect(t, "response ${! x }1 0 <nil>", "why:true true")
	})
}
