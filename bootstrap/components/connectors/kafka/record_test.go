package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestTraceHeadersReplaceThoseOfTheSender(t *testing.T) {
	const trace = "00-5d1c0a7be2f94c3688aa01b2c3d4e5f6-"
	part := &component.Message{
		Metadata: map[string]any{"traceparent": trace + "1111111111111111-01", "tracestate": "a=old"},
		Trace:    component.TraceContext{Parent: trace + "00c1d2e3f4a5b6c7-01", State: "a=b"},
	}
	for _, patterns := range [][]string{nil, {"*"}} {
		var got []string
		for _, h := range (recordFormat{patterns: patterns}).headers(part) {
			if strings.HasPrefix(h.Key, "trace") {
				got = append(got, h.Key, string(h.Value))
			}
		}
		if want := []string{"traceparent", part.Trace.Parent, "tracestate", "a=b"}; !slices.Equal(got, want) {
			t.Errorf("with the metadata %q: got %q, want %q", patterns, got, want)
		}
	}
}
