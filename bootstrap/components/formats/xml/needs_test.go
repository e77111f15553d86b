package xml

import (
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestNeedsOfXSLT(t *testing.T) {
	t.Setenv("JAVA_HOME", "")
	t.Setenv("UNDERSTUDY_SAXON", t.TempDir())
	for options, want := range map[string]string{
		"stylesheet: a.xsl":                                  "xsltproc",
		"{stylesheet: a.xsl, engine: saxon}":                 "java, missing Saxon-HE",
		"{stylesheet: a.xsl, engine: saxon, program: java8}": "java8, missing Saxon-HE",
	} {
		var node yaml.Node
		if err := yaml.Unmarshal([]byte(options), &node); err != nil {
			t.Fatal(err)
		}
		var got string
		for _, n := range xsltNeeds(component.Parse(xsltSpec.Options, component.FromYAML(node.Content[0]), ""), component.Env{}) {
			if n.Check != nil && n.Check() != nil {
				got += ", missing "
			}
			got += n.Value
		}
		if got != want {
			t.Errorf("%s: needs %q, want %q", options, got, want)
		}
	}
}
