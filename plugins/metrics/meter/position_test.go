package meter

import "testing"

func TestPositionValue(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]float64{
		"4711": 4711, "1970-01-01T00:01:00.5Z": 60.5, "1970-01-01 01:01:00+01": 60, "1970-01-01T01:01:00+01:00": 60, "1970-01-01 00:01:00": 60, "": 0,
	} {
		if got, known := positionValue(text); got != want || known != (text != "") {
			t.Errorf("%q is %v, %v; want %v", text, got, known, want)
		}
	}
}
