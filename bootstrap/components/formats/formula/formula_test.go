package formula_test

import (
	"fmt"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/formula"
)

func TestEvaluate(t *testing.T) {
	for _, c := range [][4]string{
		{"$1 + $2", "0.1", "0.2", "0.3"}, {"$1 / $2", "-7", "2", "-3"}, {"$1 / $2", "7.0", "2", "3.5"}, {"$1 % $2", "-7", "2", "-1"},
		{"$1 * $2", "2.5", "2", "5.0"}, {"round($1 / $2)", "5.0", "2", "3"}, {"$1 - -$2", "9007199254740993", "1", "9007199254740994"},
		{"$1 < 100", "0120", "", "false"}, {"$1 > 1 && !($2 == 3)", "2", "3.0", "false"}, {"$1 == 1 || $2 > 0", "1", "x", "true"},
		{"$1 < 100", "5000 > 0 || 1", "", "error"}, {"$1 / $2", "1", "0", "error"}, {"$1 && $2", "1", "true", "error"},
		{"$3", "", "", "error"}, {"010", "", "", "error"}, {"1 << 2", "", "", "error"}, {"$1.equals($2)", "", "", "error"}, {"$1$2", "", "", "error"},
	} {
		var got any
		f, err := formula.Compile(c[0], 2)
		if err == nil {
			got, err = f.Evaluate(c[1:3], false)
		}
		if err != nil {
			got = "error"
		}
		if fmt.Sprint(got) != c[3] {
			t.Errorf("%q: got %v, %v", c, got, err)
		}
	}
}
