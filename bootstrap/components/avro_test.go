package components_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

// Only the latest version of a subject can differ in a second attempt. A trial uses no registry, so it registers nothing.
func TestWhatTheAvroServicesDependOn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "s.avsc")
	must(t, os.WriteFile(file, []byte(`"long"`), 0o600))
	schema, registry := fmt.Sprintf("schema: %q", file), "registry: 'http://127.0.0.1:1'"
	for _, c := range []struct {
		service             string
		looksUp, usesServer bool
	}{
		{"avro: {}", false, false},
		{"format_avro: {" + schema + "}", false, false},
		{"avro: {" + registry + "}", false, true},
		{"format_avro: {subject: v, register: true, " + schema + ", " + registry + "}", false, true},
		{"format_avro: {subject: v, " + registry + "}", true, true},
		{"format_avro: {subject: v, key-subject: k, " + schema + ", " + registry + "}", true, true},
	} {
		made, spec := factory(t, components.Options{}), specOf(profiler.KindService, parse(t, c.service))
		found, usesServer := made.Inspect(spec), made.HasEffects(made.Steps(spec))
		if found.LooksUp != c.looksUp || found.SelfContained == c.looksUp || !found.Conduct.NoReceiver || usesServer != c.usesServer {
			t.Errorf("%s: uses a server: %v, %+v", c.service, usesServer, found)
		}
	}
}
