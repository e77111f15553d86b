package components_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

// A sender's credential reaches only the steps that name it.
func TestWaysToNameACredential(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "check.js"), []byte(`message.getMetadataValue("X-Token")`), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "a.xsl"), []byte(`<xsl:param name="X-Token"/>`), 0o600))
	made := factory(t, components.Options{Dir: dir})
	for text, want := range map[string]bool{
		`javascript: {code: "message.getMetadataValue('X-Token')"}`:          true,
		`javascript: {file: check.js}`:                                       true,
		`xslt: {stylesheet: a.xsl}`:                                          true,
		`reply: {metadata_headers: {include_patterns: ["^(X-A|X-Token)$"]}}`: true,
		`reply: {metadata_headers: {include_patterns: ["^X-"]}}`:             false,
	} {
		if got := made.Inspect(spec(t, profiler.KindService, text)).Names["x-token"]; got != want {
			t.Errorf("%s names the credential: %t", text, got)
		}
	}
}
