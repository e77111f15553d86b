package elector

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster/generation"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/lease"
)

func TestMirrorWarningDuringARestore(t *testing.T) {
	first := generation.After(0, time.Time{}, generation.Restored)
	for _, tt := range []struct {
		name string
		// term is that of the last master, and mirror the term of the position in its key.
		term, mirror uint64
		warns        bool
	}{
		{"the last master resigned to begin a generation", 7, first, false},
		{"no restore", 7, 7, true},
		{"no position is known", 7, 0, true},
		{"it worked after the restore", first + 1, first + 1, true},
		{"it worked, and its key is out of date", first + 1, first, true},
		{"it worked, and the role's key is out of date", 7, first + 1, true},
		{"a recovery", 7, generation.After(0, time.Time{}, generation.Recovered), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var log strings.Builder
			last := member{Node: "b", Mirror: contract.Position{Term: contract.Term{Number: tt.mirror, Node: "b"}, Index: 1}}
			c := campaign{
				names: names{node: "a"}, log: slog.New(slog.NewTextHandler(&log, nil)), peers: directory{"b": {member: last}},
				machine: lease.New(lease.NewTiming(time.Second, 5, 0), "a", "session of a"),
			}
			c.logRoleLocked(0, lease.State{Term: tt.term + 1, Takeover: lease.Takeover{After: tt.term, AfterNode: "b"}})
			if warns := strings.Contains(log.String(), "mirror was not in sync"); warns != tt.warns {
				t.Errorf("warns: %t, want %t:\n%s", warns, tt.warns, &log)
			}
		})
	}
}
