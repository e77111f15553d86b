package jetstream_test

import (
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/jetstream"
)

func TestSubjectIsNeverNaN(t *testing.T) {
	options := fields(t, "url: nats://h", "stream: S", "subject: 'a.${! content().number() }'")
	subject := jetstream.ReadProducerConfig(options, place(new(logBuffer))).Subject
	if got, err := subject.TryString(service.NewMessage([]byte("7"))); err != nil || got != "a.7" {
		t.Errorf("7: %q, %v", got, err)
	}
	if got, err := subject.TryString(service.NewMessage([]byte("NaN"))); err == nil {
		t.Errorf("NaN: %q", got)
	}
}
