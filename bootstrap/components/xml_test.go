package components_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
)

// An invalid document is a content fault and a missing schema is not, also inside another service.
func TestXSDFailuresAreClassified(t *testing.T) {
	if _, err := exec.LookPath("xmllint"); err != nil {
		t.Skip(err)
	}
	for _, config := range []string{"xsd: {schema: a.xsd}", "try: [{xsd: {schema: a.xsd}}]"} {
		dir := t.TempDir()
		schema := filepath.Join(dir, "a.xsd")
		must(t, os.WriteFile(schema, []byte(`<schema xmlns="http://www.w3.org/2001/XMLSchema"><element name="a"/></schema>`), 0o600))
		s := processor(t, factory(t, components.Options{Dir: dir}), config)
		failure := func(content string) error {
			out, err := s.Process(t.Context(), batch(content))
			must(t, err)
			return out[0].Err()
		}
		must(t, failure("<a/>"))
		if err := failure("<b/>"); !component.IsContent(err) {
			t.Errorf("%s, invalid document: %v", config, err)
		}
		must(t, os.Remove(schema))
		if err := failure("<a/>"); err == nil || component.IsContent(err) {
			t.Errorf("%s, missing schema: %v", config, err)
		}
	}
}
