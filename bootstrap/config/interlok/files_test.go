package interlok

import (
	"strings"
	"testing"
)

func TestFolderURLs(t *testing.T) {
	for url, want := range map[string][]string{
		"file:///./out/a%20b":         {"directory: ./out/a b", "not difference"},
		"out/a":                       {"Interlok takes it for /out/a"},
		"file:///./a+b":               {"Interlok reads + as a space"},
		"file:///./out/%message{sub}": {"unescape_url_query()"},
	} {
		workflow := folderConsumer + `<producer class="fs-producer"><create-dirs>true</create-dirs>
			<destination class="configured-produce-destination"><destination>` + url + `</destination></destination></producer>`
		result := imported(t, configFolder(t, "adapter.xml", channelXML("", strings.Replace(workflow, ">in<", ">./in<", 1))), nil)
		expectAll(t, string(result.YAML)+result.Report(), want...)
	}
}
