package ports

import "testing"

// Receivers store keys, so the derivation must never change.
func TestKeys(t *testing.T) {
	scope := KeyScope{MessageID: "m", Occurrence: "o", Step: "s", Edit: "e"}
	for want, got := range map[string]string{
		"m":                  KeyScope{MessageID: "m"}.Key(0),
		"m.c4000edb7dd632f8": scope.Key(0),
		"m.ebfaa7bf27b6d9e7": scope.Key(7),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
