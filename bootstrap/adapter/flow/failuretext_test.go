package flow

import (
	"errors"
	"strings"
	"testing"
)

func TestFailureText(t *testing.T) {
	long := strings.Repeat("x", 1<<16)
	for _, c := range []struct{ name, err, want string }{
		{"the step's path", "orders/in/send/producer: HTTP 503", "HTTP 503"},
		{"another step's path", "orders/in/send/check: HTTP 503", "orders/in/send/check: HTTP 503"},
		{"a file's path", "/srv/out/producer: permission denied", "/srv/out/producer: permission denied"},
		{"a long text", "orders/in/send/producer: " + long, long},
	} {
		failure := &Failure{Step: "producer", Err: errors.New(c.err)}
		if got := failure.Text(); got != c.want {
			t.Errorf("%s: got %.80q, want %.80q", c.name, got, c.want)
		}
	}
}
