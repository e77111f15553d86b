package adapter_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
)

func TestIdentitySurvivesAKeyRotation(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		for _, term := range []struct {
			what, derived, kept string
			marks               int
		}{{"first start", "old", "old", 0}, {"after the rotation", "new", "old", 1}, {"on a node that has joined since", "new", "new", 1}} {
			w.cluster = adapter.Cluster{Name: "shop", Derived: term.derived, Kept: term.kept}
			a := w.start(t, workflowText(), slices.Collect(maps.Values(w.entries))...)
			synctest.Wait()
			if identity, _, err := a.KeyBasis(); identity != "old" || len(w.entries) != term.marks {
				t.Errorf("%s: identity %q, %v, mirror %v", term.what, identity, err, w.entries)
			}
			stop(t, a)
		}
	})
}

// The new node has the promoted key, and takes over before the master has been restarted with it.
func TestNodeJoinsDuringAKeyRotation(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		for _, first := range []string{"old", "new"} {
			w.cluster = adapter.Cluster{Name: "shop", Derived: first, Kept: first, Rotating: true}
			a := w.start(t, workflowText(), slices.Collect(maps.Values(w.entries))...)
			synctest.Wait()
			if identity, _, err := a.KeyBasis(); identity != "old" {
				t.Errorf("the %s node: identity %q, %v", first, identity, err)
			}
			stop(t, a)
		}
	})
}
