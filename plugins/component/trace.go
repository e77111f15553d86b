package component

import "iter"

// The names of the headers of W3C Trace Context.
const (
	HeaderTraceParent = "traceparent"
	HeaderTraceState  = "tracestate"
)

// TraceContext has the values of these headers. It is empty for a message that is in no trace.
type TraceContext struct {
	Parent string `json:"parent,omitempty"`
	State  string `json:"state,omitempty"`
}

// Headers yields the name and the value of each header that is set.
func (c TraceContext) Headers() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if c.Parent != "" && yield(HeaderTraceParent, c.Parent) && c.State != "" {
			yield(HeaderTraceState, c.State)
		}
	}
}
