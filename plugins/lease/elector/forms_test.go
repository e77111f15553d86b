package elector

import (
	"testing"
	"time"
)

// The forms of data are those that all nodes understand; one that has left counts for an hour, one whose host has not reported does not count.
func TestForms(t *testing.T) {
	t.Parallel()
	u := peerForms{}
	check := func(now time.Duration, want uint32) {
		t.Helper()
		if got := u.common(3, now); got != want {
			t.Errorf("at %v: %d, want %d", now, got, want)
		}
	}
	u.update(member{Node: "b"}, time.Minute)
	check(time.Minute, 3)
	u.update(member{Node: "b", Forms: 2}, time.Minute)
	u.update(member{Node: "c", Forms: 4}, time.Minute)
	u.update(member{Node: "b"}, 2*time.Minute) // it starts again
	check(time.Hour, 2)
	check(time.Hour+time.Minute, 3)
}
