package files_test

import (
	"context"
	"testing"
	"time"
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
