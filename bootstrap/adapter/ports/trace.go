package ports

import (
	"cmp"
	"context"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// maxTraceState is twice the length that the standard asks every system to pass on.
const maxTraceState = 1024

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
	if len(c.State) > maxTraceState || strings.ContainsFunc(c.State, func(r rune) bool { return r < ' ' || r > '~' }) {
		c.State = ""
	}
	return c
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
