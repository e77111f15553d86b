package management

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// The limits of the lists over HTTP. They need no login, so a response must be cheap.
const (
	mostFailed    = 100
	mostInflight  = 100
	mostTakeovers = 20
)

// answer is one path of the endpoint that reports the state of the node. ofCluster: the other nodes are asked as well.
type answer func(ctx context.Context, ofCluster bool) (proto.Message, error)

// serveAnswers adds what subcommands print with -o json. With ?of=cluster a node asks the others as well, and gives all who ask within a
// second the same answer. changed is called when something has been changed that such an answer may contain. Only operators get the error
// texts of messages; operators is nil on a node without a token file.
func serveAnswers(mux *http.ServeMux, source HTTPSource, operators *login) (changed func()) {
	answers := map[string]answer{
		"/status": func(ctx context.Context, ofCluster bool) (proto.Message, error) {
			return source.Status(ctx, &controlv1.StatusRequest{OfCluster: ofCluster})
		},
		"/failed": func(ctx context.Context, ofCluster bool) (proto.Message, error) {
			return source.ListFailed(ctx, &controlv1.ListFailedRequest{OfMaster: ofCluster, Most: mostFailed})
		},
		"/inflight": func(ctx context.Context, ofCluster bool) (proto.Message, error) {
			return source.ListInflight(ctx, &controlv1.ListInflightRequest{OfMaster: ofCluster, Most: mostInflight})
		},
		"/inflight/active": func(ctx context.Context, ofCluster bool) (proto.Message, error) {
			return source.ListInflight(ctx, &controlv1.ListInflightRequest{OfMaster: ofCluster, Most: mostInflight, Active: true})
		},
		"/takeovers": func(ctx context.Context, ofCluster bool) (proto.Message, error) {
			return source.Takeovers(ctx, &controlv1.TakeoversRequest{OfCluster: ofCluster, Most: mostTakeovers})
		},
	}
	var all []*shared
	for path, ask := range answers {
		common := &shared{}
		all = append(all, common)
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			var result proto.Message
			var err error
			switch of := r.URL.Query()["of"]; {
			case len(of) == 0:
				result, err = ask(r.Context(), false)
			case len(of) == 1 && of[0] == "cluster":
				result, err = common.get(r.Context(), func(ctx context.Context) (proto.Message, error) { return ask(ctx, true) })
			default:
				http.Error(w, "want "+path+", or "+path+"?of=cluster", http.StatusBadRequest)
				return
			}
			var text []byte
			if err == nil {
				text, err = render(result, operators.knows(r))
			}
			if err != nil {
				http.Error(w, status.Convert(err).Message(), http.StatusServiceUnavailable)
				return
			}
			writeJSON(w, http.StatusOK, text)
		})
	}
	return func() {
		for _, common := range all {
			common.forget()
		}
	}
}

// render returns an answer as JSON, for an operator or for an anonymous client.
func render(result proto.Message, forOperator bool) ([]byte, error) {
	if list, is := result.(*controlv1.TakeoversResponse); is { // its reports are JSON already
		var text bytes.Buffer
		err := json.Indent(&text, append(append([]byte("["), bytes.Join(list.Reports, []byte(","))...), "]\n"...), "", "  ")
		return text.Bytes(), err
	}
	if !forOperator {
		result = anonymous(result)
	}
	return JSON(result)
}

// writeJSON writes an answer, which may quote what senders have chosen: no browser may take it for anything else, or give it to other pages.
func writeJSON(w http.ResponseWriter, code int, text []byte) {
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	w.WriteHeader(code)
	_, _ = w.Write(text)
}

const (
	// sharedFor is how long an answer of the cluster is shared between requests.
	sharedFor = time.Second
	// sharedPatience is how long the cluster may take for one.
	sharedPatience = 10 * time.Second
)

// shared is an answer for which other nodes are asked. However many ask this node, they are asked once a second at most.
type shared struct {
	mu     sync.Mutex // held while the nodes are asked; guards what follows
	at     time.Time
	result proto.Message
	err    error
}

func (s *shared) get(ctx context.Context, ask func(context.Context) (proto.Message, error)) (proto.Message, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at.IsZero() || time.Since(s.at) >= sharedFor {
		// Others wait for it as well, so it does not end with the first one's connection.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sharedPatience)
		defer cancel()
		s.result, s.err = ask(ctx)
		s.at = time.Now()
	}
	return s.result, s.err
}

// forget drops the shared answer, so that the next request gets a new one.
func (s *shared) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = time.Time{}
}
