package fs_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/fs"
)

// A name promises that a repeat finds it taken only if it has the message id, and nothing that a takeover may change.
func TestIdempotentNames(t *testing.T) {
	for name, want := range map[string]bool{
		``:                                         true,
		`${! meta("message-id") }`:                 true,
		`x-${! @"message-id" }.txt`:                true,
		`${! @fs_name }-${! @"message-id" }`:       true,
		`${! meta("fs_name") }`:                    false,
		`${! @message-id }`:                        false, // @message less id
		`plain.txt`:                                false,
		`${! meta("message-id") }-${! @term }`:     false,
		`${! @"message-id" }-${! @cron_fired }`:    false,
		`${! @"message-id" }-${! uuid_v4() }`:      false,
		`${! @"message-id" }${! @fs_name.trim() }`: false,
	} {
		if config := readNamed(t, name); config.Idempotent != want {
			t.Errorf("%q: idempotent %t, want %t", name, config.Idempotent, want)
		}
	}
}

// readNamed is the configuration of a producer whose file says name.
func readNamed(t *testing.T, name string) fs.ProducerConfig {
	t.Helper()
	text, err := yaml.Marshal(map[string]string{"directory": ".", "name": name})
	must(t, err)
	var node yaml.Node
	must(t, yaml.Unmarshal(text, &node))
	fields := document.NewFields(document.Source{File: "f.yaml"}, "producer fs", node.Content[0])
	config := fs.ReadProducerConfig(fields, t.TempDir())
	must(t, errors.Join(fields.Faults()...))
	config.Logger = slog.New(slog.DiscardHandler)
	return config
}

// All messages without a customer would be one file, and with replace only the last would be left.
func TestNameOfWhatIsMissing(t *testing.T) {
	for name, want := range map[string]string{
		`${! meta("customer") }.txt`:                  "",
		`a-${!@customer}-${! @"message-id" }.txt`:     "",
		`${! json("order") }`:                         "",
		`${! meta("customer").or("none") }.txt`:       "none.txt",
		`${! meta("customer") | "none" }.txt`:         "none.txt",
		`${! {"a": "b"}.a }.txt`:                      "b.txt",
		`${! @"message-id" }-${! content() }-$1.txt`:  "m-{}-$1.txt",
		`${{! meta("customer") }}-${! batch_size() }`: `${! meta("customer") }-1`,
	} {
		config := readNamed(t, name)
		err := openProducer(t, config).Produce(t.Context(), outgoing("m", "1:a", "{}"))
		if got := strings.Join(names(t, config.Directory), " "); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: file %q, want %q; %v", name, got, want, err)
		}
	}
}

// A journal's folder is not made, unless it is the producer's own, or above it.
func TestFolderOfTheJournal(t *testing.T) {
	dir := t.TempDir()
	missing := "journal: folder " + join(dir, "logs") + " does not exist: create it; create: true makes no folder for the journal"
	for text, want := range map[string]string{
		"{directory: ., create: true, journal: logs/journal}":         missing,
		"{directory: ., journal: logs/journal}":                       missing,
		"{directory: ., journal: data/journal}":                       "",
		"{directory: out, create: true, journal: out/journal}":        "",
		"{directory: logs/out, create: true, journal: logs/journal}":  "",
		"{directory: logs, journal: logs/journal}":                    "logs does not exist: create it, or set create: true",
		"{directory: out/files, create: true, journal: logs/journal}": missing,
	} {
		var node yaml.Node
		must(t, yaml.Unmarshal([]byte(text), &node))
		fields := document.NewFields(document.Source{File: "f.yaml"}, "producer fs", node.Content[0])
		fs.ReadProducerConfig(fields, dir).Survey(fields, join(dir, "data", "schedules"))
		err := errors.Join(fields.Faults()...)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
