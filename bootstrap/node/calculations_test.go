package node

import (
	"os"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
)

func TestNoteOnDecimals(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("tax.blobl", []byte("root = this.net * 1.19"), 0o600); err != nil {
		t.Fatal(err)
	}
	for setting, want := range map[string]bool{
		`services: [{mapping: 'root = this.net * ${TAX_RATE:1.19}'}]`:  true,
		`services: [{mapping: 'from "tax.blobl"'}]`:                    true,
		`services: [{log: {message: 'is ${! this.name.length() }'}}]`:  true,
		`services: [{sql: {values: [this.a + this.b]}}]`:               true,
		`services: [{mapping: 'root = this.a > this.b'}]`:              true,
		`message-id: 'this.name.slice(0, 5)'`:                          true,
		`services: [{mapping: 'root = "a * b" + content().string()'}]`: false,
		`services: [{sql: {statement: 'select (a * 2) from t'}}]`:      false,
	} {
		cfg, err := spec.LoadGenerated("adapter.yaml", []byte("adapter: {id: a, compatibility: 0.4, channels: [{workflows: [{id: w, "+setting+
			", consumer: {fs: {directory: in/orders}}, producer: {drop: {}}}]}]}"), nil)
		if err != nil {
			t.Fatal(err)
		}
		notes := compatibility.Changes(cfg.LevelFacts(release.ImportedMappings, components.Calculates))
		if strings.Contains(strings.Join(notes, "\n"), "in decimals") != want {
			t.Errorf("%s: %q", setting, notes)
		}
	}
}
