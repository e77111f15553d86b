package spec

import (
	"slices"
	"testing"
)

func TestChangeOfLevelNamesTheDefaults(t *testing.T) {
	old := Compatibility{Level: "0.2", added: map[string][]string{"a/c/w": {"xml form: lossy", "xml form: lossy"}, "a": nil}}
	raised := Compatibility{Level: "0.4", added: map[string][]string{"a/c/w": {"switch strict_mode: true"}}}
	want := []string{`a/c/w: level "0.4" no longer sets xml form: lossy`, `a/c/w: level "0.4" sets switch strict_mode: true`}
	if got := raised.ChangesFrom(old); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if got := raised.ChangesFrom(Compatibility{Level: "0.4"}); got != nil {
		t.Errorf("at the same level: got %q", got)
	}
}
