package docs_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// writeConfig writes a schema or a stylesheet for the adapter files that follow it.
func (s *stage) writeConfig(t *testing.T, block block) {
	t.Helper()
	writeFile(t, filepath.Join(s.scratch, "config", block.name), block.text)
}

// requireXMLPrograms skips an example with a service whose program is not installed.
func requireXMLPrograms(t *testing.T, example string) {
	t.Helper()
	for service, program := range map[string]string{"- xsd:": "xmllint", "- xslt:": "xsltproc"} {
		if _, err := exec.LookPath(program); err != nil && strings.Contains(example, service) {
			t.Skipf("%s is not installed", program)
		}
	}
}
