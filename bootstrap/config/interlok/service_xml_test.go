package interlok

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/program"
)

func TestStylesheetVersion(t *testing.T) {
	for version, want := range map[string]string{"1.0": "1 of 1", "2.0": "declares XSLT 2.0"} {
		folder := filepath.Dir(configFolder(t, "a.xsl", `<stylesheet xmlns="http://www.w3.org/1999/XSL/Transform" version="`+version+`"/>`))
		workflow := folderConsumer + `<service-collection class="xml-transform-service"><url>` + "file:///" + strings.TrimPrefix(filepath.ToSlash(folder), "/") + "/a.xsl" + `</url></service-collection>`
		expectAll(t, imported(t, configFolder(t, "adapter.xml", channelXML("", workflow)), nil).Report(), want)
	}
}

func TestInstalledSaxonChangesNoRunningAdapter(t *testing.T) {
	t.Setenv("UNDERSTUDY_SAXON", filepath.Dir(configFolder(t, "Saxon-HE-12.5.jar", "")))
	if _, err := exec.LookPath("xsltproc"); err != nil || !program.SaxonInstalled() {
		t.Skip("needs xsltproc and Java")
	}
	const named = `<xml-transformer-factory class="xslt-transformer-factory">
		<transformer-factory-impl>net.sf.saxon.TransformerFactoryImpl</transformer-factory-impl></xml-transformer-factory>`
	for _, c := range []struct {
		instruction, factory string
		forNode, saxon       bool
	}{{"", "", true, false}, {"", "", false, true}, {"", named, true, true}, {`<sequence select="."/>`, "", true, true}} {
		folder := filepath.Dir(configFolder(t, "a.xsl",
			`<stylesheet xmlns="http://www.w3.org/1999/XSL/Transform" version="1.0"><template match="/">`+c.instruction+`</template></stylesheet>`))
		workflow := folderConsumer + `<service-collection class="xml-transform-service"><url>file:///` + strings.TrimPrefix(filepath.ToSlash(folder), "/") +
			"/a.xsl</url>" + c.factory + "</service-collection>"
		result, err := Translate(configFolder(t, "adapter.xml", channelXML("", workflow)), Options{forNode: c.forNode})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(result.YAML), "engine: saxon") != c.saxon || !result.Complete() {
			t.Errorf("%+v:\n%s", c, result.YAML)
		}
	}
}
