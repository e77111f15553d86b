package interlok

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestStylesheetVersion(t *testing.T) {
	for version, want := range map[string]string{"1.0": "1 of 1", "2.0": "declares XSLT 2.0"} {
		folder := filepath.Dir(configFolder(t, "a.xsl", `<stylesheet xmlns="http://www.w3.org/1999/XSL/Transform" version="`+version+`"/>`))
		workflow := folderConsumer + `<service-collection class="xml-transform-service"><url>` + "file:///" + strings.TrimPrefix(filepath.ToSlash(folder), "/") + "/a.xsl" + `</url></service-collection>`
		expectAll(t, imported(t, configFolder(t, "adapter.xml", channelXML("", workflow)), nil).Report(), want)
	}
}
