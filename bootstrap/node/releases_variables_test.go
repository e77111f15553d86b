package node

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/config"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestRestartThatEndsARollbackOfVariablesWarns(t *testing.T) {
	t.Chdir(t.TempDir())
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile("adapter.yaml", []byte("adapter: {id: a, variables: [site.properties], channels: [{workflows: [{id: w, "+
		"consumer: {stdin: {}}, producer: {drop: {}}}]}]}"), 0o600))
	define := func(value string) { must(os.WriteFile("site.properties", []byte("v="+value), 0o600)) }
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
	for remedy, apply := range map[string]func(){"an edit": func() { define("corrected") }, "a reload": func() { reload(start(), false) }} {
		define("good")
		r := start()
		define("bad")
		reload(r, false)
		reload(r, true)
		if got := r.warning(); !strings.Contains(got, "only until it restarts") {
			t.Errorf("after the rollback: %q", got)
		}
		if got := start().warning(); !strings.Contains(got, "the rejected values again") {
			t.Errorf("after a restart: %q", got)
		}
		apply()
		if got := start().warning(); got != "" {
			t.Errorf("after %s: %q", remedy, got)
		}
	}
}
