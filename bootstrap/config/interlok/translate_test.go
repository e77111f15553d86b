package interlok

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

const (
	folderConsumer = `<consumer class="fs-consumer"><base-directory-url>in</base-directory-url></consumer>`
	folderProducer = `<producer class="fs-producer"><base-directory-url>out</base-directory-url><create-dirs>true</create-dirs></producer>`
)

// channelXML returns an adapter with one channel, which has one workflow.
func channelXML(channel, workflow string) string {
	return `<adapter xmlns:xi="http://www.w3.org/2001/XInclude"><unique-id>a</unique-id><channel-list><channel><unique-id>c</unique-id>` + channel +
		`<workflow-list><standard-workflow><unique-id>w</unique-id>` + workflow + `</standard-workflow></workflow-list></channel></channel-list></adapter>`
}

// configFolder writes files, whose names and contents alternate, and returns the path of adapter.xml among them.
func configFolder(t testing.TB, files ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "config")
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "adapter.xml")
}

// imported translates a file, and checks that the result loads exactly if it is complete.
func imported(t testing.TB, file string, properties map[string]string) *Result {
	t.Helper()
	result, err := Translate(file, Options{Properties: properties})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := spec.LoadGenerated(file, result.YAML, nil); (err == nil) != (result.Complete() && result.runs) {
		t.Fatalf("loading gives %v\n%s\n%s", err, result.Report(), result.YAML)
	}
	return result
}

// expectAll checks that a text has each of the wanted pieces, whatever the white space is, and none of those that begin with "not ".
func expectAll(t *testing.T, text string, wanted ...string) {
	t.Helper()
	flat := strings.Join(strings.Fields(text), " ")
	for _, want := range wanted {
		if piece, absent := strings.CutPrefix(want, "not "); strings.Contains(flat, piece) == absent {
			t.Errorf("want %s in:\n%s", want, text)
		}
	}
}

func TestFolderToFolder(t *testing.T) {
	result := imported(t, filepath.Join("testdata", "fs-fs.xml"), nil)
	want, err := os.ReadFile(filepath.Join("testdata", "fs-fs.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if string(result.YAML) != strings.ReplaceAll(string(want), "\r\n", "\n") {
		t.Errorf("got:\n%s", result.YAML)
	}
	if got := result.Report(); got != "workflow Channel1/Workflow1: translated\n1 of 1 workflows translated\n" {
		t.Errorf("report: %s", got)
	}
}

func TestAllGapsAreListed(t *testing.T) {
	file := configFolder(t, "adapter.xml", `<adapter><unique-id>a</unique-id>
		<colour>red</colour>
		<channel-list><channel><unique-id>c</unique-id><workflow-list>
		<standard-workflow><unique-id>bad</unique-id>
		<consumer class="fs-consumer" reference="../x"><base-directory-url>in</base-directory-url>
		<create-dirs>yes</create-dirs>
		<base-directory-url>again</base-directory-url>
		<poller class="fixed-interval-poller">text<poll-interval><unit>WEEKS</unit><interval>1</interval></poll-interval></poller></consumer>
		<producer class="pigeon-producer"><loft>3</loft></producer>
		</standard-workflow>
		<standard-workflow><unique-id>good</unique-id>`+folderConsumer+folderProducer+`</standard-workflow>
		</workflow-list></channel></channel-list></adapter>`)
	_, err := Load(file, nil)
	if err == nil {
		t.Fatal("the file was loaded")
	}
	expectAll(t, err.Error(), "adapter.xml:2: adapter: the option <colour>", "adapter.xml:5: fs-consumer: the attribute reference", `xml:6: create-dirs: "yes"`,
		"xml:7: fs-consumer: <base-directory-url> is set twice", "xml:8: poll-interval: 1 WEEKS", "xml:8: fixed-interval-poller: the element has text",
		"xml:9: pigeon-producer: this producer is not supported", "not loft")
	expectAll(t, imported(t, file, nil).Report(), "adapter: not translated", "workflow c/bad: not translated", "workflow c/good: translated with differences", "1 of 2")
}

// An unknown option is reported wherever it stands, except below the elements that have no effect on messages.
func TestNoOptionIsIgnored(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "fs-fs.xml"))
	if err != nil {
		t.Fatal(err)
	}
	pieces := strings.SplitAfter(string(text), "</")
	for i := range len(pieces) - 1 {
		closing, _, _ := strings.Cut(pieces[i+1], ">")
		before, after := strings.TrimSuffix(strings.Join(pieces[:i+1], ""), "</"), strings.Join(pieces[i+1:], "")
		result := imported(t, configFolder(t, "adapter.xml", before+"<surprise/></"+after), nil)
		if result.Complete() && closing != "unique-id" {
			t.Errorf("an unknown element in <%s> is accepted", closing)
		}
	}
}

func TestErrorsNameTheLineOfTheXML(t *testing.T) {
	text := channelXML("", "\n\n"+folderConsumer+"\n"+folderProducer)
	cfg, err := Load(configFolder(t, "adapter.xml", text), nil)
	if err != nil {
		t.Fatal(err)
	}
	if w := cfg.Channels[0].Workflows[0]; w.Consumer.Node.Line != 3 || w.Producer.Node.Line != 4 {
		t.Errorf("the consumer is on line %d and the producer on line %d", w.Consumer.Node.Line, w.Producer.Node.Line)
	}
}

func TestChannelThatDoesNotStart(t *testing.T) {
	stopped := `<channel><unique-id>later</unique-id><auto-start>false</auto-start><workflow-list><standard-workflow><unique-id>x y</unique-id>` +
		folderConsumer + `</standard-workflow></workflow-list></channel></channel-list>`
	file := configFolder(t, "adapter.xml", strings.Replace(channelXML("", folderConsumer+folderProducer), "</channel-list>", stopped, 1))
	result := imported(t, file, nil)
	expectAll(t, result.Report(), "later/x-y: translated with differences", "auto-start is false", "the id is x-y here")
	if cfg, err := Load(file, nil); err != nil || len(cfg.Channels) != 1 {
		t.Fatalf("%+v, %v", cfg, err)
	}
	enabled := strings.ReplaceAll(string(result.YAML), "\n#    ", "\n    ")
	if cfg, err := spec.LoadGenerated(file, []byte(enabled), nil); err != nil || len(cfg.Channels) != 2 {
		t.Errorf("without the comment signs: %v\n%s", err, enabled)
	}
	only := imported(t, configFolder(t, "adapter.xml", channelXML("<auto-start>false</auto-start>", folderConsumer)), nil)
	expectAll(t, only.Report(), "there is nothing to run")
}

func TestVariables(t *testing.T) {
	t.Setenv("REGION", "north")
	file := configFolder(t, "adapter.xml", channelXML("", `<consumer class="polling-trigger"><template>${text} ${REGION} ${no-such}</template>
		<poller class="fixed-interval-poller"><poll-interval><unit>SECONDS</unit><interval>${every}</interval></poll-interval></poller></consumer>
		<producer class="fs-producer"><base-directory-url>${base}/out</base-directory-url><create-dirs>true</create-dirs></producer>`),
		"site.properties", "text=say \"hello\"\nevery=5\nbase=file:///./data")
	properties := map[string]string{"preProcessors": "variableSubstitution", "variable-substitution.properties.url.0": "file://localhost/./config/site.properties"}
	expectAll(t, string(imported(t, file, properties).YAML),
		"variables: [site.properties]", `root = "${text|escape} ${{REGION}} ${no-such}"`, "interval: 5s", `directory: "${base|path}/out"`)
	properties["preProcessors"] += ":environmentVariables"
	expectAll(t, string(imported(t, file, properties).YAML), "${REGION|escape}", "not north")
	properties["variable-substitution.impl"] = "STRICT"
	expectAll(t, imported(t, file, properties).Report(), "the variable no-such is not defined")
	expectAll(t, imported(t, file, map[string]string{}).Report(), `"${every}" is not an integer`)
	if _, err := Translate(file, Options{Properties: map[string]string{"preProcessors": "xslt"}}); err == nil {
		t.Error("an unknown pre-processor is accepted")
	}
}

func TestIncludes(t *testing.T) {
	translate := func(href string) string {
		file := configFolder(t, "adapter.xml", channelXML("", `<xi:include href="`+href+`"/>`+folderProducer),
			"parts/in.xml", folderConsumer, "parts/odd.xml", "\n<consumer class='odd'/>", "../outside.xml", folderConsumer,
			"parts/self.xml", `<a xmlns:xi="http://www.w3.org/2001/XInclude"><xi:include href="self.xml"/></a>`)
		if err := os.Symlink(filepath.Join("..", "outside.xml"), filepath.Join(filepath.Dir(file), "link.xml")); err != nil {
			t.Skip("no symbolic links: ", err)
		}
		return imported(t, file, nil).Report()
	}
	for href, want := range map[string]string{
		"parts/in.xml":                           "1 of 1",
		"file://localhost/./config/parts/in.xml": "1 of 1",
		"parts/odd.xml":                          "odd.xml:2: odd: this consumer is not supported",
		"parts/self.xml":                         "0 of 1",
		"../outside.xml":                         "was not found in the folder of the adapter file",
		"link.xml":                               "cannot be included",
		"http://127.0.0.1:1/in.xml":              "is not a local file",
	} {
		expectAll(t, translate(href), want)
	}
}

func TestInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		`<!DOCTYPE adapter [<!ENTITY x SYSTEM "other.xml">]><adapter>&x;</adapter>`: "adapter.xml:1: a DOCTYPE",
		"<adapter>\n&x;</adapter>":           "adapter.xml:2: invalid XML",
		"<adapter>\n<a>\n</adapter>":         "adapter.xml:3: invalid XML",
		"<beans/>":                           "the root element is <beans>",
		"<adapter/><adapter/>":               "2 root elements",
		strings.Repeat("<a>", maxDepth+1):    "nested more than",
		"<a>" + strings.Repeat(" ", maxSize): "more than 16 MiB",
	} {
		if _, err := Load(configFolder(t, "adapter.xml", text), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %s", text, err, want)
		}
	}
}

// FuzzTranslate checks that no file panics, and that a result with a gap never loads.
func FuzzTranslate(f *testing.F) {
	for _, c := range componentCases() {
		f.Add(channelXML(c.channel, c.workflow))
	}
	file := configFolder(f, "adapter.xml", "")
	f.Fuzz(func(t *testing.T, text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		result, err := Translate(file, Options{})
		if err != nil || result.Complete() {
			return
		}
		if _, err := spec.LoadGenerated(file, result.YAML, nil); err == nil {
			t.Errorf("a result with gaps loads:\n%s", result.YAML)
		}
	})
}
