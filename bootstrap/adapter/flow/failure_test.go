package flow

import (
	"errors"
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
