package fs_test

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/plugins/component"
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
func readNamed(t *testing.T, name string) producerSetup {
	t.Helper()
	options := parse(t, producerType, "{directory: ., name: "+strconv.Quote(name)+"}")
	config := fs.ReadProducerConfig(options, component.Env{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	must(t, options.Err())
	return producerSetup{config, name}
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
		if runtime.GOOS == "windows" && strings.Contains(want, `"`) {
			want = "" // no file can have that name
		}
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
		var err error
		made := bridgetest.Build(t, producerType, component.Env{Dir: dir, StateDir: join(dir, "data", "schedules")}, text)
		for _, finding := range made.Component.(component.Surveyor).Survey() {
			err = errors.Join(err, fmt.Errorf("%s: %s", finding.Option, finding.Message))
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
