package amqp

import (
	"testing"

	"github.com/Azure/go-amqp"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestOnlySomeRejectionsAreDefinite(t *testing.T) {
	for name, test := range map[string]struct {
		reason *amqp.Error
		want   ports.WriteState
	}{
		"no reason":      {nil, ports.InDoubt},
		"internal error": {&amqp.Error{Condition: amqp.ErrCondInternalError}, ports.InDoubt},
		"timeout":        {&amqp.Error{Condition: "com.microsoft:timeout"}, ports.InDoubt},
		"full":           {&amqp.Error{Condition: amqp.ErrCondResourceLimitExceeded}, ports.NotSent},
		"no permission":  {&amqp.Error{Condition: amqp.ErrCondUnauthorizedAccess}, ports.NotSent},
		"too large":      {&amqp.Error{Condition: amqp.ErrCondMessageSizeExceeded}, ports.NotSent},
	} {
		if got := ports.StateAfter(rejection(test.reason)); got != test.want {
			t.Errorf("%s: got the state %d, want %d", name, got, test.want)
		}
	}
}
