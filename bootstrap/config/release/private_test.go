//go:build unix

package release

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSecretsByOrigin(t *testing.T) {
	site(t, `mapping: from "m/a.blobl"`, map[string]string{
		"m/a.blobl": `root = [file_rel("erp"), file("bank.json").parse_json(), file("rates.csv").parse_csv(), file("letter"), file("ini")]`,
		"m/erp":     "tulips7\n", "bank.json": `{"pin": "daisies"}`, "rates.csv": "dollar", "letter": "Dear customer", "ini": "a = red roses\nb=1",
		"site.properties": "ERP=violets\nTOPIC=orders\nBASE=/srv/files\nWAIT=1500ms",
	})
	for _, name := range []string{"bank.json", "ini", "site.properties"} {
		must(t, os.Chmod(name, 0o600))
	}
	before := own(t)
	for value, secret := range map[string]bool{
		"tulips7": true, "daisies": true, " red roses\n": true, "violets": true,
		"pin": false, "dollar": false, "Dear customer": false, "orders": false, "/srv/files": false, "1500ms": false,
	} {
		if slices.Contains(before.Config.PrivateValues, value) != secret {
			t.Errorf("%q is secret: want %v", value, secret)
		}
	}
	write(t, "bank.json", `{"pin": "007"}`)
	must(t, os.Chmod("bank.json", 0o600))
	sent, err := json.Marshal(own(t).Release)
	must(t, err)
	received, err := decode(sent)
	must(t, err)
	after, err := received.Load("adapter.yaml", nil)
	if must(t, err); strings.Contains(Diff(before, after), "007") || len(after.PrivateNotices(true)) != 1 {
		t.Errorf("another node shows %s with the notices %q", Diff(before, after), after.PrivateNotices(true))
	}
}

func TestOrdinaryContentIsNoSecret(t *testing.T) {
	for _, c := range []struct {
		name, text string
		mode       os.FileMode
		secret     bool
	}{
		{"stage", "live", 0o644, false},
		{"rate", "1.0875", 0o644, false},
		{"day", "2026-03-01", 0o644, false},
		{"verdict", "refuse", 0o600, false},
		{"erp", "tulips", 0o600, true},
		{"erp", "qWzRtp", 0o644, true},
		{"erp", "98765432", 0o644, true},
		{"secrets/erp", "tulips", 0o644, true},
		{"password", "refuse", 0o644, true},
	} {
		site(t, `mapping: 'root = file("`+c.name+`").string() == "refuse"'`, map[string]string{c.name: c.text + "\n"})
		must(t, os.Chmod(c.name, c.mode))
		if slices.Contains(own(t).Config.PrivateValues, c.text) != c.secret {
			t.Errorf("want %+v", c)
		}
	}
}

func TestWatchFindsContentThatIsNotInUse(t *testing.T) {
	files := map[string]string{"rates.csv": "old", "cached": "old", "fresh": "old"}
	running := site(t, `mapping: 'root = [file("rates.csv").parse_csv(), file("cached"), file(path: "fresh", no_cache: true)]'`, files)
	w := running.Watch()
	for _, c := range [][2]string{{"old", ""}, {"newer2", "cached rates.csv"}, {"old", ""}, {"newest3", "cached rates.csv"}} {
		for name := range files {
			write(t, name, c[0])
		}
		if ignored := changedFiles(w); ignored != c[1] {
			t.Errorf("with %s: ignored %q", c[0], ignored)
		}
	}
	if ignored := running.Watch().Poll(); len(ignored) > 0 {
		t.Errorf("files that differed at the activation are reported: %v", ignored)
	}
}

func changedFiles(w *Watch) string {
	var names []string
	for _, change := range w.Poll() {
		names = append(names, filepath.Base(change.Path))
	}
	return strings.Join(names, " ")
}

func TestWatchFindsVariablesThatAreNotInUse(t *testing.T) {
	running := site(t, `mapping: root = this`, nil)
	w := running.Watch()
	for _, c := range [][2]string{{"# a comment\nPASSWORD = XYZ-one\n", ""}, {"PASSWORD=XYZ-other", "site.properties"}} {
		write(t, "site.properties", c[0])
		if changed := changedFiles(w); changed != c[1] {
			t.Errorf("with %q: changed %q", c[0], changed)
		}
	}
	if changedFiles(running.Watch()) == "" {
		t.Error("a change between the reading and the activation is not reported")
	}
	if changed := changedFiles(own(t).Watch()); changed != "" {
		t.Errorf("%s is reported after a reload", changed)
	}
}
