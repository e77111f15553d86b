package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// stallingLog blocks the writer of a line with this text until resume is closed.
type stallingLog struct {
	text    string
	stalled chan<- struct{}
	resume  <-chan struct{}
}

func (l stallingLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(l.text)) {
		close(l.stalled)
		<-l.resume
	}
	return len(line), nil
}

// The master takes a workflow without a state for one that does not run, and would confirm an operator's stop while the worker starts it.
func TestWorkerReportsThatItIsStarting(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	for !reportsStarting(ctx, t) && !t.Failed() {
		t.Log("no report was due during the start; starting another worker")
	}
}

// reportsStarting runs a worker, and reports whether it has sent that state. Its log delays the start only until the write times out.
func reportsStarting(ctx context.Context, t *testing.T) bool {
	t.Helper()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	stalled, states := make(chan struct{}), make(chan string)
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := &controlv1.ForwardedRequest{}
		body, err := io.ReadAll(r.Body)
		if err != nil || proto.Unmarshal(body, request) != nil || request.GetReportShare() == nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		share := request.GetReportShare().Share
		select {
		case states <- share.Workflows[0].State:
		default:
		}
		response, _ := proto.Marshal(&controlv1.ForwardedResponse{Response: &controlv1.ForwardedResponse_ReportShare{
			ReportShare: &controlv1.ReportShareResponse{MasterId: "master", AdapterDigest: share.AdapterDigest},
		}})
		_, _ = w.Write(response)
	}))
	defer master.Close()

	t.Chdir(t.TempDir())
	writeFiles(t, map[string]string{
		"bootstrap.properties": "worker.join=" + master.URL + "\nworker.token.file=worker.key\n",
		"adapter.yaml": "adapter: {id: a, channels: [{workflows: [{nodes: all, consumer: {http: {address: '127.0.0.1:0', path: /a}}, " +
			"producer: {drop: {}}}]}]}",
	})
	if err := os.WriteFile("worker.key", []byte("workers "+strings.Repeat("0123", 8)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		defer stop()
		Main(ctx, Process{
			Args: []string{"bootstrap.properties"}, Env: func(string) (string, bool) { return "", false }, Stdout: io.Discard,
			Stderr: stallingLog{"Started [Adapter", stalled, ctx.Done()},
		})
	}()
	select {
	case <-stalled:
	case <-ctx.Done():
		t.Error("the worker does not start its workflow")
	}
	state := ""
	for state != "starting" && state != "started" && !t.Failed() {
		select {
		case state = <-states:
		case <-ctx.Done():
			t.Errorf("the worker reports the state %q while it is starting", state)
		}
	}
	stop()
	<-exited
	return state == "starting"
}
