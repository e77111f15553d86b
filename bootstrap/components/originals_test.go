package components_test

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// successor starts a master with an empty store, and with the mirror as it was after the first result of a step, or else as it is.
func (w *work) successor(t *testing.T, text, step string) *work {
	t.Helper()
	must(t, w.Stop(within(t)))
	next := &work{cluster: &testCluster{}, dir: t.TempDir(), log: &logBuffer{}}
	var entries []ports.Entry
	for _, op := range w.cluster.changes {
		next.cluster.changes = append(next.cluster.changes, op)
		i := slices.IndexFunc(entries, func(e ports.Entry) bool { return e.MessageID == op.MessageID })
		switch {
		case i < 0 && op.Kind == cluster.OpReceived && !ports.IsMemo(op.MessageID):
			entries = append(entries, ports.Entry{Entry: cluster.Entry{
				MessageID: op.MessageID, WorkflowID: op.WorkflowID, Payload: op.Payload, State: cluster.EntryReceived,
			}})
		case i < 0:
		case op.Kind == cluster.OpDone:
			entries = slices.Delete(entries, i, i+1)
		case op.Kind == cluster.OpHeld:
			entries[i].State, entries[i].Reason = cluster.EntryHeld, op.Reason
		case op.Kind == cluster.OpStepped:
			if entries[i].Step = op.Step; op.Payload != nil {
				entries[i].Payload = op.Payload
			}
		}
		if step != "" && op.Step == step {
			break
		}
	}
	cfg, made, err := configure(t, next.dir, text, components.Options{Logger: next.log.logger()})
	must(t, err)
	next.store, err = failedstore.Open(filepath.Join(next.dir, "failed"), failedstore.Limits{MaxMessages: 100, MaxBytes: 1 << 30})
	must(t, err)
	next.Adapter, err = adapter.New(cfg, made, nil, next.log.logger(), adapter.Options{
		Failed: next.store, MaxMirrored: 2 << 20,
		WithCredentials: func(_ context.Context, _ string, payload []byte) []byte {
			return message.Codec{}.WithCredentials(payload, func() []byte { return entries[0].Payload })
		},
	})
	must(t, err)
	must(t, next.Init(t.Context()))
	must(t, next.Start(t.Context(), ports.Run{Gate: next.cluster, Mirror: next.cluster, InFlight: entries}))
	t.Cleanup(func() { must(t, next.Close(context.Background())) })
	return next
}

// A faulty service fails the content 2, or spoils it for CHECK. Another master has the corrected service, and retries the message.
func TestRetryAppliesACorrectedService(t *testing.T) {
	const (
		spoil = `{id: fault, checkpoint: true, mapping: 'root = if content() == "BAD" { "spoilt" } else { content().string() + "a" }'}`
		throw = `mapping: 'root = if content() == "BAD" { throw("no") } else { content().string() + "a" }'`
	)
	words := strings.NewReplacer(
		"SPOIL", spoil, "THROW", "{id: fault, checkpoint: true, "+throw+"}", "NESTED", "{"+throw+"}", "LINES", "{unarchive: {format: lines}}",
		"CHECK", `{mapping: 'root = if content() == "spoilt" { throw("spoilt") }'}`, "LOG", "{switch: [{check: errored(), processors: [{noop: {}}]}]}",
		"EFFECT", "{produce: {fs: {directory: DIR/effect, create: true}}}",
		"JOIN", "{archive: {format: json_array}}",
		"REFUSE", `{mapping: 'root = if content().contains("BAD") { throw("no") }'}`,
		"SECOND", `{id: second, mapping: 'root = if "BAD" == "2" { throw("never") } else { content().string() + "b" }'}`,
	)
	for name, test := range map[string]struct{ services, input, takeoverAfter, want string }{
		"interrupted message":          {"SPOIL, CHECK", "2", "fault", "2a"},
		"part":                         {"LINES, SPOIL, CHECK", "1\n2", "", "2a"},
		"part that has read its batch": {"LINES, {mutation: 'meta n = batch_index()'}, SPOIL, CHECK, {mapping: root = @n}", "1\n2", "", "1"},
		"part with a generated value":  {"LINES, {mutation: 'meta n = counter()'}, SPOIL, CHECK, {mapping: root = @n}", "1\n2", "", "2"},
		"frozen after an effect":       {"SPOIL, EFFECT, CHECK", "2", "", ""},
		"uncaught part":                {"LINES, THROW, LOG", "1\n2", "", "2a"},
		"interrupted uncaught part":    {"LINES, THROW, LOG", "1\n2", "fault", "2a"},
		"uncaught after an effect":     {"EFFECT, THROW, LOG", "2", "", "2a"},
		"interrupted after an effect":  {"EFFECT, THROW, LOG", "2", "fault", "2a"},
		"piece of the failing service": {"{id: fault, try: [LINES, NESTED]}, LOG", "1\n2", "", "1a 2a"},
		"large interrupted message":    {`{mapping: 'root = content().string().trim()'}, SPOIL, CHECK`, "2" + strings.Repeat(" ", 300<<10), "fault", "2a"},
		"uncaught at two services":     {"LINES, EFFECT, THROW, SECOND, LOG", "1\n2", "", "1ab 2ab"},
		"interrupted at two services":  {"LINES, EFFECT, THROW, SECOND, LOG", "1\n2", "fault", "1ab 2ab"},
		"whole with sound parts":       {"LINES, EFFECT, THROW, LOG", "1\n2", "", "1a 2a"},
		"whole and interrupted":        {"LINES, EFFECT, THROW, LOG", "1\n2", "fault", "1a 2a"},
		"merged part":                  {"LINES, {switch: [{check: this > 1, processors: [JOIN, REFUSE]}]}", "1\n2\n3", "", "1 [2,3]"},
		"merged and uncaught":          {"LINES, EFFECT, {id: fault, switch: [{check: this > 1, processors: [JOIN, REFUSE]}]}, LOG", "1\n2\n3", "fault", "1 [2,3]"},
		"all merged and uncaught":      {"LINES, EFFECT, {id: fault, processors: [JOIN, REFUSE]}, LOG", "1\n2", "fault", "[1,2]"},
		"merged by a handler":          {"LINES, EFFECT, THROW, {switch: [{check: errored(), processors: [JOIN]}]}", "1\n2\n2", "fault", "1a 2a 2a"},
		"merged by an earlier service": {"LINES, {switch: [{check: this > 1, processors: [JOIN]}]}, REFUSE", "1\n2\n3", "", "[2,3]"},
		"beside a merged part":         {"LINES, {processors: [REFUSE, JOIN]}", "1\n2\n3", "", "[2]"},
		"handler that fails too": {
			`LINES, THROW, {switch: [{check: errored(), processors: [{mapping: 'root = throw("down")'}]}]}`, "1\n2", "", "2a",
		},
		"piece of a handler": {
			`{id: fault, mapping: 'root = if content().contains("BAD") { throw("no") } else { content().string() + "a" }'}, ` +
				"{switch: [{check: errored(), processors: [LINES, {switch: [{check: this == 1, processors: [{catch: []}]}]}]}]}", "1\n2", "", "1 2a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onError := "on-error: store"
			if strings.HasPrefix(name, "whole") { // no part is split off, and the store gets what the handler refuses
				onError = `on-error: {original: true, services: [{mapping: 'root = throw("full")'}], producer: {drop: {}}}`
			}
			corrected := workflow(fromFolder, onError, "retry: {max: 0}", "services: ["+words.Replace(test.services)+"]", "producer: {file: {path: DIR/out}}")
			faulty := strings.ReplaceAll(corrected, "BAD", "2")
			w := run(t, faulty)
			w.drop(t, "order", test.input)
			id := w.awaitStored(t).MessageID
			if test.takeoverAfter != "" {
				w = w.successor(t, faulty, test.takeoverAfter)
				w.awaitStored(t)
			}
			w.editAndRetry(t, id, "", adapter.RetryFailedAgain)
			w = w.successor(t, corrected, "")
			if strings.HasPrefix(name, "frozen") { // a plain retry continues after the write, and misses the correction
				w.editAndRetry(t, id, "", adapter.RetryFailedAgain)
				return
			}
			w.editAndRetry(t, id, "", adapter.RetryDone)
			if got := strings.Join(w.lines(), " "); got != test.want {
				t.Errorf("wrote %q, want %q", got, test.want)
			}
		})
	}
}

// The sender's token is read only by the faulty service.
func TestRetryOfARequestAppliesACorrectedService(t *testing.T) {
	words := strings.NewReplacer(
		"THROW", `{id: fault, checkpoint: true, mapping: 'root = if content() == "BAD" { throw("no") } else { @token.length() }'}`,
		"LOG", "{switch: [{check: errored(), processors: [{noop: {}}]}]}",
	)
	for name, test := range map[string]struct{ services, input, takeoverAfter string }{
		"first service": {"THROW, LOG", "2", ""},
		"later service": {"{noop: {}}, THROW, LOG", "2", ""},
		"part":          {"{unarchive: {format: lines}}, THROW, LOG", "1\n2", "fault"},
		"before a reply": {
			`{id: fault, checkpoint: true, mapping: 'root = if content() == "BAD" { "x" } else { 6 }'}, {mapping: root = this}, {reply: {}}`, "2", "fault",
		},
	} {
		t.Run(name, func(t *testing.T) {
			address := nobody(t)
			corrected := workflow("consumer: {http: {address: '"+address+"', path: /in}}",
				"services: ["+words.Replace(test.services)+"]", "producer: {file: {path: DIR/out}}")
			faulty := strings.ReplaceAll(corrected, "BAD", "2")
			w := run(t, faulty)
			response, err := http.Post("http://"+address+"/in?token=sesame", "text/plain", strings.NewReader(test.input))
			must(t, err)
			must(t, response.Body.Close())
			id := w.awaitStored(t).MessageID
			if test.takeoverAfter != "" {
				w = w.successor(t, faulty, test.takeoverAfter)
				w.awaitStored(t)
			}
			stored, err := w.store.Get(t.Context(), id)
			must(t, err)
			if text := string(stored.Payload); strings.Contains(text, "sesame") || strings.Contains(text, `"given"`) {
				t.Errorf("the store has the token: %q", text)
			}
			w = w.successor(t, corrected, "")
			w.editAndRetry(t, id, "", adapter.RetryDone)
			if got := strings.Join(w.lines(), " "); got != "6" {
				t.Errorf("wrote %q", got)
			}
		})
	}
}

// The mirror of a successor has room for the failed part, but not for a second copy.
func TestLargePartPassesACheckpointOnItsWayToACatch(t *testing.T) {
	text := workflow(fromFolder, "producer: {file: {path: DIR/out}}",
		`services: [{checkpoint: true, mapping: 'root = throw("no")'}, {catch: [{mapping: 'root = "caught"'}]}]`)
	w := run(t, text).successor(t, text, "")
	w.drop(t, "order", strings.Repeat("x", 1<<20))
	w.eventually(t, "the part is caught", func() bool { return slices.Equal(w.lines(), []string{"caught"}) })
}
