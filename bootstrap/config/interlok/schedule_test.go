package interlok

import "testing"

// The schedules have the ticks that Quartz 2.3.2 computes for the expressions.
func TestQuartzExpressions(t *testing.T) {
	for expression, want := range map[string]string{
		"/15 55-5/4 22-02 * * ?":   "*/15 55,59,3 22-23,0-2 * * ?",
		"0 0 3 1 JAN/3 ?":          "0 0 3 1 JAN ?",
		"0 0 3 1 1/3 ? *":          "0 0 3 1 1/3 ?",
		"0 0 3 28-3/2 11-2/2 ?":    "0 0 3 28,30,1,3 11,1 ?",
		"0 0 3 ? * mon-fri/2":      "0 0 3 ? * MON-FRI",
		"0 0 3 ? * 2-6/2,01,6-2/2": "0 0 3 ? * MON-FRI/2,SUN,FRI,SUN",
		"0 0 24 * * ?":             "gap",
		"0 0 22-2/0 * * ?":         "gap",
		"0 0 3 ? * 0":              "gap",
		"0 0 3 30 2 ?":             "gap",
	} {
		e := &element{value: expression}
		got := quartz(e)
		if hasGap(e.findings) {
			got = "gap"
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", expression, got, want)
		}
	}
}
