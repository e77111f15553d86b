package ports

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// maxTraceState is twice the length that the standard asks every system to pass on.
const maxTraceState = 1024

// longTraceEntry is the length above which the standard removes an entry of a tracestate before the others.
const longTraceEntry = 128

// TraceInMetadata returns the valid trace context among headers that have become metadata.
func TraceInMetadata(meta func(key string) string) component.TraceContext {
	parent := cmp.Or(meta(component.HeaderTraceParent), meta("Traceparent"))
	if parent == "" {
		return component.TraceContext{}
	}
	return ValidTrace(component.TraceContext{Parent: parent, State: cmp.Or(meta(component.HeaderTraceState), meta("Tracestate"))})
}

// ValidTrace removes what is invalid from a sender's trace context, so that it cannot fail a write.
func ValidTrace(c component.TraceContext) component.TraceContext {
	if c.Parent == "" || profiler.ParseTraceParent(c.Parent).ID == 0 {
		return component.TraceContext{}
	}
	c.State = shortenTraceState(strings.ReplaceAll(c.State, "\t", " ")) // both are legal around an entry
	if strings.ContainsFunc(c.State, func(r rune) bool { return r < ' ' || r > '~' }) {
		c.State = ""
	}
	return c
}

// shortenTraceState removes whole entries from the end, the long ones first, until the rest fits.
func shortenTraceState(state string) string {
	if len(state) <= maxTraceState {
		return state
	}
	entries, size := strings.Split(state, ","), -1 // the first entry has no comma
	for i, entry := range entries {
		if entries[i] = strings.Trim(entry, " "); entries[i] != "" {
			size += len(entries[i]) + 1
		}
	}
	for _, longest := range []int{longTraceEntry, 0} {
		for i, entry := range slices.Backward(entries) {
			if size > maxTraceState && len(entry) > longest {
				entries[i], size = "", size-len(entry)-1
			}
		}
	}
	return strings.Join(slices.DeleteFunc(entries, func(entry string) bool { return entry == "" }), ",")
}

type traceKey struct{}

// WithTrace returns the context of a step whose receivers get c.
func WithTrace(ctx context.Context, c component.TraceContext) context.Context {
	if c.Parent == "" {
		return ctx
	}
	return context.WithValue(ctx, traceKey{}, c)
}

// TraceOf returns the value of WithTrace.
func TraceOf(ctx context.Context) component.TraceContext {
	c, _ := ctx.Value(traceKey{}).(component.TraceContext)
	return c
}
