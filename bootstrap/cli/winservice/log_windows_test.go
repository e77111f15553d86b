package winservice

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

type recorder []string

func (r *recorder) Warning(_ uint32, text string) error {
	*r = append(*r, "warning "+text)
	return nil
}

func (r *recorder) Error(_ uint32, text string) error {
	*r = append(*r, "error "+text)
	return nil
}

func TestLog(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "service.log")
	var events recorder
	log := &Log{events: &events}
	must(nil, log.Open(path))
	defer log.close()
	for _, line := range []string{"level=INFO msg=level=ERROR\n", "level=WARN msg=a\n", `{"level":"ERROR"}` + "\n"} {
		must(io.WriteString(log, line))
	}
	if want := []string{"warning level=WARN msg=a", `error {"level":"ERROR"}`}; !slices.Equal(events, want) {
		t.Errorf("got the events %q, want %q", events, want)
	}

	must(nil, os.Truncate(path, maxLogSize))
	must(io.WriteString(log, "next\n"))
	must(os.Stat(path + ".1"))
	if text, err := os.ReadFile(path); string(text) != "next\n" {
		t.Errorf("the new file has %d bytes (%v), want only the last line", len(text), err)
	}
}
