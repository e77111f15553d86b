package sql_test

import (
	"slices"
	"testing"
)

func TestServersAnswer(t *testing.T) {
	eachOfThree(t, func(t *testing.T, s *server, _ func(string) string) {
		if got := process(t, lookup(t, "url: "+s.url, "statement: select 1 as n"), "{}"); !slices.Equal(got, []string{`[{"n":1}]`}) {
			t.Errorf("got %q", got)
		}
	})
}
