package logid_test

import (
	"log/slog"
	"testing"

	"github.com/understudy-ha/understudy/internal/logid"
)

func TestEachIDOfAListIsShownByItself(t *testing.T) {
	type named []string
	const id = path + "1001"
	want := "[" + uuid + " " + logid.Of(id) + "]"
	for _, list := range []any{[]string{uuid, id}, []any{uuid, id}, named{uuid, id}} {
		if got := logid.Attr(slog.Any("message_ids", list)).Value.String(); got != want {
			t.Errorf("a %T is logged as %s, want %s", list, got, want)
		}
	}
}
