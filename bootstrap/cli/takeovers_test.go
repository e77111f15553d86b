package cli

import (
	"cmp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
)

func TestPrintTakeovers(t *testing.T) {
	changes := []host.Change{
		{
			What: host.Promotion, Term: "7:a", Reason: "the master is silent",
			Promoted: &host.PromotionReport{
				Detection: host.Millis(1235 * time.Microsecond), Start: host.Millis(3 * time.Millisecond), InFlight: 3, Replayed: 1, Held: 1, Dropped: 1,
			},
		},
		{
			What: host.HandedOver, Term: "7:a", Reason: "asked for",
			Ended: &host.EndReport{Drain: host.Millis(time.Second), To: "b", Successor: "b", SuccessorTerm: "8:b", Takeover: host.Millis(2 * time.Millisecond)},
		},
	}
	var out strings.Builder
	if err := printTakeovers(&out, changes, screen{}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"detect 1.2 ms, wait 0.0 ms, claim 0.0 ms, gate 0.0 ms, seal 0.0 ms, start 3.0 ms", "1 replayed, 1 held, 1 dropped",
		"drain 1000.0 ms, b led after 2.0 ms", "the master is silent",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

// A row is longer than most terminals are wide: there its parts stand below each other, and nothing is cut.
func TestTakeoversFitTheTerminal(t *testing.T) {
	changes := []host.Change{
		{
			What: host.Promotion, Term: "7:a", Time: time.UnixMilli(1_700_000_000_123), Reason: "the master is silent, and all other nodes of this cluster have agreed",
			Promoted: &host.PromotionReport{Detection: host.Millis(1234 * time.Millisecond), Replayed: 3},
		},
		{What: host.HandedOver, Term: "7:a", Time: time.UnixMilli(1_700_000_001_000), Ended: &host.EndReport{Drain: host.Millis(time.Second)}},
	}
	narrow := clock(changes[0].Time) + `  promotion  7:a
  took      detect 1234.0 ms, wait 0.0 ms, claim 0.0 ms, gate
            0.0 ms, seal 0.0 ms, start 0.0 ms
  messages  3 replayed, 0 held, 0 dropped
  why       the master is silent, and all other nodes of this
            cluster have agreed
` + clock(changes[1].Time) + `  handover  7:a
  took      drain 1000.0 ms
  messages  0 unfinished
`
	for width, want := range map[int]string{64: narrow, 205: "TIME  ", 250: "TIME  ", 0: "TIME  "} {
		var out strings.Builder
		if err := printTakeovers(&out, changes, screen{width: width}); err != nil || !strings.HasPrefix(out.String(), want) || longest(out.String()) > cmp.Or(width, 1000) {
			t.Errorf("%v, at %d columns\n%s", err, width, out.String())
		}
	}
}

// longest is how many columns a text needs.
func longest(text string) (width int) {
	for line := range strings.Lines(text) {
		width = max(width, utf8.RuneCountInString(strings.TrimRight(line, " \n")))
	}
	return width
}
