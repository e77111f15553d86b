package components_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components"
)

const splitLines = "{id: split, unarchive: {format: lines}}"

// A corrected filter gives the first line the position, and so the file name, that the second line has been written under.
func TestPartDoesNotTakeTheFileOfAnother(t *testing.T) {
	for _, test := range []struct {
		level, ifExists, want, logged string
		stored                        int
	}{
		{"0.5", "fail", "bad2 bad3", "another part", 1},
		{"0.5", "replace", "bad2 bad3", "another part", 1},
		{"0.5", "keep-both", "bad1 bad2 bad3", "", 0},
		{"0.4", "fail", "bad2 bad3", "a part is not written", 0},
		{"0.4", "replace", "bad1 bad2 bad3", "", 0},
	} {
		t.Run(test.level+" "+test.ifExists, func(t *testing.T) {
			books := newKeyedReceiver(t, http.StatusUnprocessableEntity)
			file := func(filtered string) string {
				return linesAtLevel(test.level, `{id: filter, mapping: 'root = if content() == "`+filtered+`" { deleted() }'}, `+
					"{produce: {fs: {directory: DIR/files, create: true, if-exists: "+test.ifExists+"}}}, "+books.service())
			}
			w := run(t, file("bad1"))
			w.drop(t, "order", "bad1\nbad2\nbad3")
			id := w.awaitStored(t).MessageID
			books.status.Store(0)
			w.reloadWith(t, file("none"))
			w.editAndRetry(t, id, "", adapter.RetryDone)
			stored, err := w.store.List(t.Context())
			must(t, err)
			for _, part := range stored {
				w.editAndRetry(t, part.MessageID, "", adapter.RetryFailedAgain)
			}
			if got := w.collectFiles(t); len(stored) != test.stored || got != test.want || !strings.Contains(w.log.String(), test.logged) {
				t.Fatalf("the files have %q, and %d messages have failed; want %+v\n%s", got, len(stored), test, w.log.String())
			}
			for _, part := range stored {
				w.editAndRetry(t, part.MessageID, "", adapter.RetryDone)
				if got := w.collectFiles(t); got != "bad1" {
					t.Errorf("the retry has written %q", got)
				}
			}
		})
	}
}

// In a service, all parts have the same message id.
func TestPartWithTheNameOfAnotherIsNoRepeat(t *testing.T) {
	const files = `directory: DIR/files, create: true, name: '${! meta("message-id") }.txt', if-exists: `
	for _, level := range []string{"0.4", "0.5"} {
		for _, test := range []struct{ ifExists, lines string }{{"fail", "a b"}, {"fail", "a a"}, {"replace", "a b"}} {
			w := run(t, linesAtLevel(level, "{produce: {fs: {"+files+test.ifExists+"}}}"))
			w.drop(t, "order", strings.ReplaceAll(test.lines, " ", "\n"))
			w.editAndRetry(t, w.awaitStored(t).MessageID, "", adapter.RetryDone)
			if got := w.collectFiles(t); got != test.lines {
				t.Errorf("level %s, %+v: the files have %q", level, test, got)
			}
		}
	}
}

// The parts are numbered because their names are equal, which a part that is sent alone does not show.
func TestRetriedPartKeepsItsNumber(t *testing.T) {
	dir := t.TempDir()
	file := newestWorkflow(fromFolder, "services: ["+splitLines+"]", "producer: {fs: {name: line, directory: '"+dir+"'}}")
	taken := map[string]string{"line-2": "b", "line-3": "c"}
	for name := range taken {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	w := run(t, file)
	w.drop(t, "order", "a\nb\nc\nd")
	w.eventually(t, "two parts are stored", func() bool { s := w.Status().Workflows[0]; return s.Stored == 2 && s.InFlight == 0 })
	stored, err := w.store.List(t.Context())
	must(t, err)
	for name := range taken {
		must(t, os.Remove(filepath.Join(dir, name)))
	}
	for _, part := range stored {
		w.editAndRetry(t, part.MessageID, "", adapter.RetryDone)
	}
	for name, want := range taken {
		if got := readFile(t, filepath.Join(dir, name)); got != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}

func (w *work) reloadWith(t *testing.T, file string) {
	t.Helper()
	cfg, made, err := configure(t, w.dir, file, components.Options{Logger: w.log.logger()})
	must(t, err)
	_, _, err = w.Reload(within(t), cfg, made)
	must(t, err)
}

func linesAtLevel(level, services string) string {
	file := newestWorkflow(fromFolder, "services: ["+splitLines+", "+services+"]", "producer: {drop: {}}")
	return strings.Replace(file, "'0.5'", "'"+level+"'", 1)
}

// collectFiles removes the files of DIR/files, and returns their sorted contents.
func (w *work) collectFiles(t *testing.T) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(w.dir, "files", "[^.]*"))
	must(t, err)
	contents := make([]string, len(paths))
	for i, path := range paths {
		contents[i] = readFile(t, path)
		must(t, os.Remove(path))
	}
	slices.Sort(contents)
	return strings.Join(contents, " ")
}
