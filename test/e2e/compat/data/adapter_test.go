package data_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Each workflow leaves its messages in one state as long as the door of its folder is shut. DIR is the cluster's folder, NAME the
// workflow's, which has the folders in and out.
const (
	workflow = `        - id: NAME
          pool: 8
          ACKNOWLEDGE
          consumer: {fs: {directory: DIR/NAME/in, poll: 20ms, quiet: 0}}
          services:
SERVICES          producer: {fs: {directory: DIR/NAME/out, journal: data/NAME.log}}
          on-error: store
`
	wrap = `            - id: wrap
              checkpoint: true
              mapping: |
                root.name = meta("fs_name").or(meta("Idempotency-Key"))
                root.sha256 = content().hash("sha256").encode("hex")
                root.content = content().encode("base64")
`
	door = `            - id: door
              switch:
                - check: file(path:"DIR/NAME/door", no_cache:true).string().catch("") == "shut"
                  processors: [{sleep: {duration: 1h}}]
                - check: file(path:"DIR/NAME/door", no_cache:true).string().catch("") == "broken"
                  processors: [{mapping: 'root = throw("the door is broken")'}]
`
)

// flow is a workflow, and what a node says of each of its messages while the door is shut.
type flow struct {
	name string
	// state and step are how far the mirror has it.
	state, step string
	// acknowledge is a line of the adapter file.
	acknowledge string
	services    string
	// door is what stands in the way.
	door string
	// producer and consumer take the place of the folders'.
	producer, consumer string
}

// post is the workflow that takes requests, which the mirror knows again, stopped one that an operator has stopped.
const post, stopped = "post", "stopped"

var flows = []flow{
	{name: "received", state: "received", acknowledge: "acknowledge: early", services: door + wrap, door: "shut"},
	{name: "stepped", state: "received", step: "wrap", acknowledge: "acknowledge: early", services: wrap + door, door: "shut"},
	{name: "source", state: "received", step: "wrap", services: wrap + door, door: "shut"}, // .wip files
	{name: "held", state: "held", step: "wrap", acknowledge: "acknowledge: early\n          on-takeover: hold", services: wrap + door, door: "shut"},
	{name: "producing", state: "producing", step: "wrap", acknowledge: "acknowledge: early", services: wrap, producer: `{http_client: {
            url: 'SINK/${! json("name") }', verb: POST, retries: 0, timeout: 1h, metadata: {include_patterns: [".*"]}}}`},
	{name: "failed", state: "failed", step: "wrap", services: wrap + door, door: "broken"},
	{name: stopped, services: wrap},
	{name: post, services: wrap, acknowledge: `message-id: meta("Idempotency-Key")`, consumer: `{http_server: {address: "127.0.0.1:PORT", path: /post}}`},
}

// layOut makes the folders of the flows, and returns the adapter file.
func layOut(t *testing.T, dir, sink string, port int) string {
	t.Helper()
	text := "adapter:\n  id: stored\n  channels:\n    - id: states\n      workflows:\n"
	for _, f := range flows {
		for _, folder := range []string{"in", "out"} {
			if err := os.MkdirAll(filepath.Join(dir, f.name, folder), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		one := workflow
		if f.consumer != "" {
			one = strings.Replace(one, "{fs: {directory: DIR/NAME/in, poll: 20ms, quiet: 0}}", f.consumer, 1)
		}
		if f.producer != "" {
			one = strings.Replace(one, "{fs: {directory: DIR/NAME/out, journal: data/NAME.log}}", f.producer, 1)
		}
		text += strings.NewReplacer("DIR", filepath.ToSlash(dir), "NAME", f.name, "SINK", sink, "PORT", fmt.Sprint(port)).
			Replace(strings.NewReplacer("ACKNOWLEDGE", f.acknowledge, "SERVICES", f.services).Replace(one))
		setDoor(t, dir, f, f.door)
	}
	return text
}

func setDoor(t *testing.T, dir string, f flow, state string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, f.name, "door"), []byte(state), 0o600); err != nil {
		t.Fatal(err)
	}
}

// sink is an HTTP server that takes no message until its door is open, so that all that come are being produced.
type sink struct {
	*httptest.Server
	open chan struct{}

	mu sync.Mutex
	// taken has the mark possible-duplicate of each message, by its path.
	taken map[string][]string
}

func newSink(t *testing.T) *sink {
	t.Helper()
	s := &sink{open: make(chan struct{}), taken: map[string][]string{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		// Only then is the end of the connection noticed.
		if _, err := io.Copy(io.Discard, request.Body); err != nil {
			return
		}
		select {
		case <-s.open:
		default:
			// This request is never taken: the door may open before the server notices that its sender was killed.
			<-request.Context().Done()
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		name := strings.TrimPrefix(request.URL.Path, "/")
		s.taken[name] = append(s.taken[name], request.Header.Get("possible-duplicate"))
	}))
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// marks are those with which a message was taken.
func (s *sink) marks(name string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.taken[name]
}
