package files_test

import (
	"context"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The node holds a streamed message that the consumer has not delivered when it has rescanned.
func TestRescanIncludesStreamsThatAreReadInPlace(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		s.put("in/a", "content")
		consumer := openConsumer(t, s, "stream: true, after: keep, quiet: 3s")
		if poll(t, consumer) == nil {
			t.Fatal("no delivery")
		}
		select {
		case <-consumer.Rescanned():
			t.Fatal("rescanned before the file was delivered")
		default:
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = consumer.Receive(ctx) // there is no other file
		select {
		case <-consumer.Rescanned():
		default:
			t.Fatal("not rescanned")
		}
	})
}

// successor is the Host of a master that has one message in flight.
type successor struct {
	component.Standalone
	inFlight string
}

func (s successor) InFlight(id string) bool { return id == s.inFlight }

func TestMessageInFlightIsDeliveredFirst(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		old := openConsumer(t, s, "")
		s.put("in/b", "first")
		ctx := component.WithHost(t.Context(), successor{inFlight: expect(t, old, "first").ID})
		s.put("in/a", "claimed ahead")
		expect(t, old, "claimed ahead")
		must(t, old.Close(t.Context()))
		consume(t, open[*files.Consumer](ctx, t, &client{server: s}, component.KindConsumer, "", ""), "first", "claimed ahead")
	})
}
