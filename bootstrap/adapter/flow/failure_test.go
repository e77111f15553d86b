package flow

import (
	"errors"
	"strings"
	"testing"
)

func TestFailureNamesItsStepOnce(t *testing.T) {
	for text, want := range map[string]string{
		"shop/web/orders/look-up: no rows":       "look-up: no rows",
		"no rows":                                "look-up: no rows",
		"shop/web/orders/other: no rows":         "look-up: shop/web/orders/other: no rows",
		"/srv/orders/look-up: no such file":      "look-up: /srv/orders/look-up: no such file",
		"open srv/web/orders/look-up: no access": "look-up: open srv/web/orders/look-up: no access",
	} {
		if got := (&Failure{Step: "look-up", Err: errors.New(text)}).Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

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
