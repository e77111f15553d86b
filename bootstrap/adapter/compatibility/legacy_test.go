package compatibility

import (
	"reflect"
	"testing"
)

func TestEachFieldOfLegacyHasOneRow(t *testing.T) {
	var legacy Legacy
	rows := map[*bool]int{}
	for _, b := range behaviours {
		rows[b.field(&legacy)]++
	}
	fields := reflect.ValueOf(&legacy).Elem()
	for i := range fields.NumField() {
		if n := rows[fields.Field(i).Addr().Interface().(*bool)]; n != 1 {
			t.Errorf("%s has %d rows in behaviours.go", fields.Type().Field(i).Name, n)
		}
	}
}

func TestNewestLevelHasNoLegacy(t *testing.T) {
	if legacy := LegacyOf(Newest, Newest); legacy != (Legacy{}) {
		t.Errorf("got %+v", legacy)
	}
	if Level("").Legacy() != Base.Legacy() || LegacyOf("", "") != Base.Legacy() {
		t.Error("the empty level differs from Base")
	}
}

func TestWhichLevelEndsABehaviour(t *testing.T) {
	for _, c := range []struct {
		file, cluster                         Level
		numbered, inexact, narrow, byRestarts bool
	}{
		{V03, "", true, true, true, true},
		{V04, "", false, true, true, true},
		{V05, "", false, false, false, true},
		{V03, V05, true, true, false, false},
		{"", V05, true, true, false, false},
	} {
		got := LegacyOf(c.file, c.cluster)
		if got.NumberedSteps != c.numbered || got.InexactValues != c.inexact || got.NarrowTerms != c.narrow || got.RotationNeedsRestart != c.byRestarts {
			t.Errorf("file %q, cluster %q: %+v", c.file, c.cluster, got)
		}
	}
}
