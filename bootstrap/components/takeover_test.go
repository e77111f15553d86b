package components_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/files/filename"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Two workflows share a folder. After a takeover the first of them finds the files of both; each goes on in the workflow that
// had it.
func TestTakeoverOfAFolderThatTwoWorkflowsShare(t *testing.T) {
	w := &work{cluster: &testCluster{}, dir: t.TempDir(), log: &logBuffer{}}
	in := filepath.Join(w.dir, "in")
	must(t, os.Mkdir(in, 0o755))
	must(t, os.WriteFile(filepath.Join(in, "a"), []byte("content"), 0o600))
	dead := bridgetest.Build(t, fs.Components()[0], component.Env{}, "quiet: 0", "directory: "+filepath.Join(w.dir, "in")).Consumer(nil)
	must(t, dead.Open(t.Context()))
	delivery, err := dead.Receive(within(t))
	must(t, err)
	must(t, dead.Close(t.Context()))

	cfg, made, err := configure(t, w.dir, `
adapter:
  id: orders
  channels:
    - workflows:
        - {id: one, consumer: {fs: {directory: DIR/in}}, producer: {file: {path: DIR/one, codec: lines}}}
        - {id: two, consumer: {fs: {directory: DIR/in}}, producer: {file: {path: DIR/two, codec: lines}}}
`, components.Options{Logger: w.log.logger()})
	must(t, err)
	payload, err := made.Codec().Marshal([]ports.Batch{delivery.Batch}, component.FormatNewest)
	must(t, err)
	w.Adapter, err = adapter.New(cfg, made, nil, w.log.logger(), adapter.Options{Grace: 10 * time.Second})
	must(t, err)
	must(t, w.Init(t.Context()))
	must(t, w.Start(t.Context(), ports.Run{Gate: w.cluster, Mirror: w.cluster, InFlight: []ports.Entry{
		{Entry: cluster.Entry{MessageID: delivery.MessageID, WorkflowID: "two", State: cluster.EntryReceived, Payload: payload, Received: time.Now()}},
	}}))
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		must(t, errors.Join(w.Stop(ctx), w.Close(ctx)))
	}()
	w.eventually(t, "the message is done", func() bool { return w.cluster.done() == 1 })
	if got := readFile(t, filepath.Join(w.dir, "two")); got != "content\n" {
		t.Errorf("the workflow that had it has produced %q", got)
	}
}

// A node that takes over knows by itself from then on which tick was done last, whatever the mirror remembers later.
func TestTakeoverOfASchedule(t *testing.T) {
	const path, before = "a/c/w/consumer", "2001-01-01T08:00:00Z 0 8 * * *\n"
	done := time.Now().UTC().Truncate(time.Second).Format(time.RFC3339)
	for name, test := range map[string]struct{ here, there, want string }{
		"another one did the last tick": {before, done + " 0 0 1 1 *\n", done + " 0 0 1 1 *\n"},
		"this one did":                  {done + " 0 0 1 1 *\n", before, done + " 0 0 1 1 *\n"},
		"an older version did":          {done + "\n", "", done + "\n"},
		"it had no schedule":            {"", done + " 0 0 1 1 *\n", done + " 0 0 1 1 *\n"},
	} {
		t.Run(strings.ReplaceAll(name, " ", "-"), func(t *testing.T) {
			w := &work{cluster: &testCluster{}, dir: t.TempDir(), log: &logBuffer{}}
			file := filepath.Join(w.dir, filename.ForID(path))
			if test.here != "" {
				must(t, os.WriteFile(file, []byte(test.here), 0o600))
			}
			text := workflow(`consumer: {cron: {schedule: "0 0 1 1 *", missed: once}}`, "producer: {drop: {}}")
			cfg, made, err := configure(t, w.dir, strings.Replace(text, "  on-error: store\n", "", 1), components.Options{
				Logger: w.log.logger(), StateDir: w.dir,
			})
			must(t, err)
			w.Adapter, err = adapter.New(cfg, made, nil, w.log.logger(), adapter.Options{Grace: 10 * time.Second})
			must(t, err)
			must(t, w.Init(t.Context()))
			var known []ports.Entry
			if test.there != "" {
				known = []ports.Entry{{Entry: cluster.Entry{MessageID: "understudy//memory/" + path, State: cluster.EntryReceived, Payload: []byte(test.there)}}}
			}
			must(t, w.Start(t.Context(), ports.Run{Gate: w.cluster, Mirror: w.cluster, InFlight: known}))
			if got := readFile(t, file); got != test.want {
				t.Errorf("this node remembers %q, want %q", got, test.want)
			}
			must(t, errors.Join(w.Stop(within(t)), w.Close(within(t))))
		})
	}
}
