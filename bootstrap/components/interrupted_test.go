package components_test

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components"
)

// After an interruption no further processor of the step begins: the step runs again, and would double the effect.
func TestInterruptedStepHasNoFurtherEffect(t *testing.T) {
	const write = "{cache: {resource: c, operator: set, key: k, value: '${! content() }'}}"
	dir := t.TempDir()
	made := factory(t, components.Options{Resources: parse(t, fmt.Sprintf("cache_resources: [{label: c, file: {directory: %q}}]", dir))})
	fill := strings.NewReplacer("SLOW", "{sleep: {duration: 1h}}", "WRITE", write)
	for _, text := range []string{
		"processors: [SLOW, {catch: []}, WRITE]",
		"workflow: {order: [[a], [b]], branches: {a: {processors: [SLOW]}, b: {processors: [WRITE]}}}",
		"switch: [{check: this.n == 1, processors: [SLOW]}, {processors: [WRITE]}]",
		"subflow: {processors: [{branch: {processors: [SLOW]}}, WRITE]}",
		"subflow: {processors: [{try: [SLOW]}, WRITE]}",
		"parallel: {cap: 1, processors: [{switch: [{check: this.n == 1, processors: [SLOW]}, {processors: [WRITE]}]}]}",
		"group_by: [{check: this.n == 1, processors: [SLOW]}, {check: 'true', processors: [WRITE]}]",
		"subflow: {processors: [{processors: [SLOW, {catch: []}]}, WRITE]}",
		"subflow: {processors: [{workflow: {branches: {a: {processors: [SLOW]}}}}, WRITE]}",
	} {
		_, err := processor(t, made, write).Process(t.Context(), batch("before")) // the first use of a cache checks the context
		must(t, err)
		step := processor(t, made, fill.Replace(text))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		_, err = step.Process(ctx, batch(`{"n":1}`, `{"n":2}`))
		cancel()
		if got := readFile(t, filepath.Join(dir, "k")); !errors.Is(err, context.DeadlineExceeded) || got != "before" {
			t.Errorf("%s: the cache has %s, and the error is %v", text, got, err)
		}
	}
}

// The start of a line is a failed message if the stream breaks off. It is a valid one if the stream ends there.
func TestStreamThatBreaksOff(t *testing.T) {
	for _, test := range []struct {
		scanner, body string
		missing       int
		want          []string
	}{
		{"lines: {}", "10\n20\n3", 0, []string{"10", "20", "3"}},
		{"lines: {}", "10\n20\n3", 1, []string{"10", "20", "3 failed"}},
		{"lines: {}", "10\n20\n", 1, []string{"10", "20"}},
		{"re_match: {pattern: a}", "a10a20a3", 1, []string{"a10", "a20", "a3 failed"}},
		{"json_array: {}", "[{},{}", 1, []string{"{}", "{}"}},
		{"json_documents: {}", "{}{}", 1, []string{"{}", "{}"}},
		{"decompress: {algorithm: gzip, into: {lines: {}}}", unfinishedGzip(t, "10\n20\n3"), 0, []string{"10", "20", "3 failed"}},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", strconv.Itoa(len(test.body)+test.missing))
			_, _ = w.Write([]byte(test.body))
		}))
		t.Cleanup(server.Close)
		input := consumer(t, factory(t, components.Options{}),
			fmt.Sprintf("http_client: {url: %q, stream: {enabled: true, reconnect: false, scanner: {%s}}}", server.URL, test.scanner))
		must(t, input.Open(within(t)))
		for _, want := range test.want {
			d, err := input.Receive(within(t))
			must(t, err)
			got := contents(t, d.Batch)[0]
			if d.Batch.Err() != nil {
				got += " failed"
			}
			if must(t, d.Settle(within(t), nil)); got != want {
				t.Errorf("%s, %q: received %q, want %q", test.scanner, test.body, got, want)
			}
		}
		must(t, input.Close(within(t)))
	}
}

func unfinishedGzip(t *testing.T, text string) string {
	t.Helper()
	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(text))
	must(t, errors.Join(err, w.Flush()))
	return packed.String()
}
