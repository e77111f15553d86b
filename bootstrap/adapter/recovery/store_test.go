package recovery

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestWhichPayloadARetryBeginsWith(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Copy, *ports.Failed)
		want   string
	}{
		"a later attempt has sent parts": {func(*Copy, *ports.Failed) {}, "parts"},
		"it has sent nothing":            {func(c *Copy, _ *ports.Failed) { c.PossibleDuplicate = false }, "original"},
		"it has one part":                {func(c *Copy, _ *ports.Failed) { c.PayloadParts = 1 }, "original"},
		"the others were split off":      {func(c *Copy, _ *ports.Failed) { c.PayloadParts, c.HasSplits = 1, true }, "parts"},
		"another master had an edit":     {func(c *Copy, f *ports.Failed) { c.HasEdit, f.Step = true, c.Step }, "parts"},
		"the store has that attempt":     {func(_ *Copy, f *ports.Failed) { f.Attempts = 2 }, "original"},
		"the store has an edit":          {func(_ *Copy, f *ports.Failed) { f.Edited = time.Unix(0, 5) }, "original"},
		"parts were sent after the edit": {func(c *Copy, f *ports.Failed) { f.Edited, c.Unstored = time.Unix(0, 5), 6 }, "parts"},
	} {
		stored := ports.Failed{Payload: []byte("original"), Attempts: 1}
		own := Copy{Record: flow.RecordOf(&ports.Failed{Step: "split", Payload: []byte("parts"), Attempts: 2, PossibleDuplicate: true}), PayloadParts: 2}
		c.change(&own, &stored)
		if r := own.Retry(&stored); string(r.Payload) != c.want || r.PossibleDuplicate != own.PossibleDuplicate {
			t.Errorf("%s: %s, marked %t; want %s", name, r.Payload, r.PossibleDuplicate, c.want)
		}
	}
}

func TestReconcile(t *testing.T) {
	for name, c := range map[string]struct {
		entry             *ports.Entry
		othersLed, marked bool
		want              Action
	}{
		"held":                        {entry: &ports.Entry{Entry: cluster.Entry{State: cluster.EntryHeld}}, othersLed: true, want: Keep},
		"sent since":                  {entry: &ports.Entry{Entry: cluster.Entry{State: cluster.EntryHeld, PossibleDuplicate: true}}, marked: true, want: Keep},
		"under way":                   {entry: &ports.Entry{Entry: cluster.Entry{State: cluster.EntryReceived}}, want: Forget},
		"lost":                        {want: Remirror},
		"lost, or finished by others": {othersLed: true, marked: true, want: Remirror},
	} {
		if f, action := Reconcile(ports.Failed{}, c.entry, c.othersLed); action != c.want || f.PossibleDuplicate != c.marked {
			t.Errorf("%s: action %d, marked %t", name, action, f.PossibleDuplicate)
		}
	}
}
