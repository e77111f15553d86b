package httpbenthos

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/plugins/component"
)

// inputOn returns the input http_client for a server. URL in the options stands for its address.
func inputOn(t *testing.T, options string, handler http.HandlerFunc) service.BatchInput {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	polling := typeOf(component.KindConsumer, "http_client")
	described, err := polling.ConfigSpec()
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := described.ParseYAML("timeout: 1m\n"+strings.ReplaceAll(options, "URL", server.URL), nil)
	if err != nil {
		t.Fatal(err)
	}
	instance, err := polling.Build(parsed, component.Env{})
	if err != nil {
		t.Fatal(err)
	}
	input, err := newPoller(instance, parsed)
	if err != nil {
		t.Fatal(err)
	}
	return input
}

func firstContent(t *testing.T, input service.BatchInput) (string, error) {
	t.Helper()
	messages, _, err := input.ReadBatch(t.Context())
	if err != nil {
		return "", err
	}
	content, err := messages[0].AsBytes()
	return string(content), err
}

// The next request reads the previous message. Empty answers are left out.
func TestInputPaginates(t *testing.T) {
	answers, asked := make(chan string, 3), make(chan string, 3)
	for _, answer := range []string{`{"next":"a&b"}`, "", "last"} {
		answers <- answer
	}
	input := inputOn(t, `url: 'URL/?n=1${! ("&after=" + this.next) | "" }'`, func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Method + " " + r.URL.RawQuery + r.Header.Get("Content-Type") + r.Header.Get("Idempotency-Key")
		_, _ = io.WriteString(w, <-answers)
	})
	for _, want := range []string{`{"next":"a&b"}`, "last"} {
		if got, err := firstContent(t, input); got != want || err != nil {
			t.Fatalf("%q, %v", got, err)
		}
	}
	for _, want := range []string{"GET n=1", "GET n=1&after=a%26b", "GET n=1&after=a%26b"} {
		if got := <-asked; got != want {
			t.Errorf("the request is %q, want %q", got, want)
		}
	}
}

func TestInputStreams(t *testing.T) {
	for reconnect, end := range map[string]error{"true": service.ErrNotConnected, "false": service.ErrEndOfInput} {
		input := inputOn(t, "url: URL\nstream: {enabled: true, reconnect: "+reconnect+"}", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Encoding", "gzip")
			packed := gzip.NewWriter(w)
			_, _ = io.WriteString(packed, "a\n\nb\n")
			_ = packed.Close()
		})
		if err := input.Connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"a", "b"} {
			if got, err := firstContent(t, input); got != want || err != nil {
				t.Errorf("%q, %v", got, err)
			}
		}
		if _, err := firstContent(t, input); !errors.Is(err, end) {
			t.Errorf("at the end: %v", err)
		}
		if err := input.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// With auto_replay_nacks, Benthos closes the input without waiting for the read that it has cancelled.
func TestInputClosesDuringARead(t *testing.T) {
	asked := make(chan struct{}, 1)
	input := inputOn(t, "url: URL", func(_ http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		<-r.Context().Done()
	})
	read := make(chan error)
	go func() {
		_, err := firstContent(t, input)
		read <- err
	}()
	<-asked
	if err := input.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-read; err == nil {
		t.Error("the read has succeeded")
	}
}
