package node

import (
	"encoding/json"
	"log/slog"
	"os"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/config"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestRollbackOfVariablesAcrossARestart(t *testing.T) {
	t.Chdir(t.TempDir())
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile("adapter.yaml", []byte("adapter: {id: a, variables: [site.properties], channels: [{workflows: [{id: w, "+
		"consumer: {stdin: {}}, producer: {http: {url: '${v}${added:}', basic_auth: {username: shop, password: '${p}'}}}}]}]}"), 0o600))
	define := func(text string) { must(os.WriteFile("site.properties", []byte(text), 0o600)) }
	start := func() *releases {
		s := &setup{cfg: &config.Config{AdapterFile: "adapter.yaml", DataDir: "data"}}
		must(s.loadAdapter())
		s.releases.start(slog.New(slog.DiscardHandler))
		return s.releases
	}
	reload := func(r *releases, previous bool) {
		earlier, before := r.replaced, r.version()
		next, record, err := r.forReload(&controlv1.ReloadRequest{Previous: previous})
		must(err)
		must(r.commit(next, record, true))
		must(r.noteReload(earlier, before, previous))
	}
	const good = "v=http://127.0.0.1:9000/good\np=tulips\nodd\\=name=\\ é"
	remedies := map[string]func(){"an edit": func() { define(good + "\nmore=1") }, "a reload": func() { reload(start(), false) }}
	for _, c := range []struct{ bad, warning, laterWarning, laterURL string }{
		{"v=http://127.0.0.1:9000/bad\np=tulips\nadded=x", "of its variables;", "of its variables;", "/good${added:}"},
		{"v=http://127.0.0.1:9000/bad\np=daisies", "only until it restarts", "the rejected values again", "/bad"},
	} {
		for remedy, apply := range remedies {
			define(good)
			r := start()
			define(c.bad)
			reload(r, false)
			reload(r, true)
			if got := r.warning(); !strings.Contains(got, c.warning) {
				t.Errorf("after the rollback of %q: %q", c.bad, got)
			}
			for range 2 {
				r = start()
				running, err := yaml.Marshal(r.setup.adapter.Tree)
				must(err)
				if got := r.warning(); !strings.Contains(got, c.laterWarning) || !strings.Contains(string(running), c.laterURL) {
					t.Errorf("after a restart with %q: %q, and it runs %s", c.bad, got, running)
				}
			}
			stored, err := json.Marshal(r.state.Load())
			if must(err); strings.Contains(string(stored), "tulips") {
				t.Errorf("the password is stored: %s", stored)
			}
			apply()
			if got := start().warning(); got != "" {
				t.Errorf("after %s: %q", remedy, got)
			}
		}
	}
}
