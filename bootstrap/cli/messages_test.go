package cli

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/logid"
)

func TestLoggedAsIsTheDigestInTheLog(t *testing.T) {
	const path, generated = "a/c/w/consumer@", "eba6c4855b2a751aab181c60f51df7f7"
	for _, id := range []string{path + "1001", path + "1001!2.3", path + "Ann Lee", path + "O'Neil", path + "a\nb", generated, generated + "!2.3"} {
		var out strings.Builder
		if err := printRows(&out, [][2]string{{"message", shownID(id)}}); err != nil {
			t.Fatal(err)
		}
		want := ""
		if !strings.HasPrefix(id, generated) {
			want = shownID(logid.Of(id))
		}
		if _, got, _ := strings.Cut(out.String(), "logged as:"); strings.TrimSpace(got) != want {
			t.Errorf("%q is logged as %q, want %q", id, got, want)
		}
	}
}
