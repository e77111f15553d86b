package components_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

func TestServicesThatReadLiveData(t *testing.T) {
	imported := filepath.Join(t.TempDir(), "token.blobl")
	must(t, os.WriteFile(imported, []byte(`meta token = file("token", true)`), 0o600))
	made := factory(t, components.Options{})
	for service, want := range map[string]bool{
		`mapping: 'meta token = file(path: "token", no_cache: true)'`:    true,
		`mapping: 'root = file("prices/" + this.shop)'`:                  true,
		`mapping: 'root = file(this.name)'`:                              true,
		`try: [{mapping: 'meta token = file("token", true)'}]`:           true,
		fmt.Sprintf("mapping: 'from %q'", imported):                      true,
		`javascript: {code: 'message.setContent(Date())'}`:               true,
		`javascript: {code: 'message.setContent(String(new Date))'}`:     true,
		`mapping: 'root.rates = file("rates.csv").parse_csv()'`:          false,
		`mapping: 'root = {"file": this.profile, "Date": this.dueDate}'`: false,
	} {
		if got := made.Inspect(spec(t, profiler.KindService, service)).ReadsLiveData; got != want {
			t.Errorf("%s: got %t", service, got)
		}
	}
}
