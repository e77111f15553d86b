package s3

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote/remotetest"
	"github.com/understudy-ha/understudy/plugins/component"
)

// noter is a Host whose notes outlast a producer.
type noter struct {
	component.Standalone
	notes map[string]string
}

func (n noter) Note(key string) string { return n.notes[key] }
func (n noter) RetryID() string        { return "" }

func (n noter) SetNote(key, text string) error {
	n.notes[key] = text
	return nil
}

// fault is one failed request. With done, the server performs it first.
type fault struct {
	method, parameter, code string
	status                  int
	done                    bool
}

// proxy returns the address of a proxy that causes the fault once.
func (f fault) proxy(t *testing.T, address string) string {
	var happened atomic.Bool
	t.Cleanup(func() {
		if !happened.Load() {
			t.Error("no request has met the fault")
		}
	})
	server := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", address }}
	return strings.TrimPrefix(serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != f.method || !r.URL.Query().Has(f.parameter) || happened.Swap(true) {
			server.ServeHTTP(w, r)
			return
		}
		if f.done {
			server.ServeHTTP(httptest.NewRecorder(), r)
		}
		w.WriteHeader(f.status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", f.code)
	}), "http://")
}

// testResumable fails each request of an upload. The recipient collects after each attempt, and each attempt is that of a new master.
func (s *store) testResumable(t *testing.T) {
	const internal = "InternalError"
	named := map[string]component.Evaluation{"name": {Values: []any{"pay"}}}
	completion, completed := fault{"POST", "uploadId", internal, 500, false}, fault{"POST", "uploadId", internal, 500, true}
	for name, test := range map[string]struct {
		fault                   fault
		size                    int
		options                 string
		collectsLate, undecided bool
	}{
		"start":                   {fault: fault{"POST", "uploads", internal, 500, true}, size: 10},
		"part":                    {fault: fault{"PUT", "uploadId", internal, 500, true}, size: 10},
		"parts are forbidden":     {fault: fault{"PUT", "uploadId", "AccessDenied", 403, false}, size: 10},
		"throttled":               {fault: fault{"POST", "uploadId", "SlowDown", 503, false}, size: 10},
		"error inside a 200":      {fault: fault{"POST", "uploadId", internal, 200, false}, size: 10},
		"completion":              {fault: completion, size: 10},
		"empty":                   {fault: completion},
		"two parts":               {fault: completion, size: 9 << 20},
		"replace":                 {fault: completion, size: 10, options: "if-exists: replace,"},
		"marker":                  {fault: completion, size: 10, options: "if-exists: wait, marker: .done,"},
		"completed":               {fault: completed, size: 10, collectsLate: true},
		"completed and collected": {fault: completed, size: 10, undecided: true},
	} {
		t.Run(name, func(t *testing.T) {
			options, content := s.options(test.fault.proxy(t, s.Address)), remotetest.Random(test.size)
			at, ctx := remotetest.Locate(t, backend(), options), component.WithHost(t.Context(), noter{notes: map[string]string{}})
			var err error
			copies := 0
			for attempt := range 3 {
				producer := openProducer(t, options+test.options+"name: pay, track-uploads: true, resumable: true")
				err = producer.Produce(ctx, []*component.Message{{ID: "pay", Key: "pay", Total: 1, Content: content, Evaluated: named}})
				if test.collectsLate && attempt == 0 {
					continue
				}
				if got, missing := remotetest.Read(ctx, at, "pay"); missing == nil && bytes.Equal(got, content) {
					copies++
					remotetest.Must(t, at.Storage.Remove(ctx, files.Entry{Name: at.Directory + "/pay"}))
				}
			}
			if copies != 1 || (err != nil) != test.undecided || component.IsContent(err) != test.undecided {
				t.Errorf("the recipient has %d copies: %v", copies, err)
			}
		})
	}
}

func openProducer(t *testing.T, options string) *files.Producer {
	t.Helper()
	node, err := component.ParseYAML("{" + options + "}")
	remotetest.Must(t, err)
	definitions := Components()
	i := slices.IndexFunc(definitions, func(d component.Definition) bool { return d.Spec.Kind == component.KindProducer })
	made, err := definitions[i].Build(node, component.Env{Path: "a/c/w/producer", Logger: slog.New(slog.DiscardHandler)})
	remotetest.Must(t, err)
	remotetest.Must(t, made.Open(t.Context()))
	t.Cleanup(func() { remotetest.Must(t, made.Close(t.Context())) })
	return made.(*files.Producer)
}
