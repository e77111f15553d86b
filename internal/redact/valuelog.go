package redact

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
)

// plainKeys are the keys of the attributes that have neither an error nor the content of a message.
var plainKeys = setOf(
	// Names from the configuration and of the engine.
	"cache change component counter deliver durable effects fence group journal label limits line member on-error queue remedy retention",
	"step storage stream subjects subscription topic transactional-id transition workflow written-by",
	// Messages, the files that they come from, and the orders of operators. Package logid hides the values in ids.
	"by copy directory file finished-by folder id message-id message_ids path reference replaced-by to why",
	// Servers and senders.
	"address forwarded-for from host method path-begins server status url",
	// Times, positions and amounts that may be texts.
	"after at-most before behind clock due first inactive-threshold last limit max-size memory.limit next now orphan-after overlap",
	"partitions pause quiet since until waited within",
	// What dump_request_log_level asks for.
	"content headers",
)

// dataKey matches the key of an attribute that is itself a value of a message, such as the key of a row. It may be a number or a common word.
var dataKey = regexp.MustCompile(`(?i)(?:^|[-_.])(?:key|value)$`)

func setOf(lines ...string) map[string]bool {
	set := map[string]bool{}
	for _, word := range strings.Fields(strings.Join(lines, " ")) {
		set[word] = true
	}
	return set
}

// HandlerWithoutValues returns a log handler that applies WithoutValues to each attribute, except to numbers, times and plainKeys. So a new
// attribute is filtered until it is listed. The lines of a workflow's log processor pass unchanged.
func HandlerWithoutValues(next slog.Handler) slog.Handler { return valueHandler{next} }

type valueHandler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h valueHandler) Handle(ctx context.Context, record slog.Record) error {
	safe := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	for attr := range record.Attrs {
		safe.AddAttrs(attrWithoutValues(attr))
	}
	return h.Handler.Handle(ctx, safe)
}

// WithAttrs implements slog.Handler.
func (h valueHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	if slices.ContainsFunc(attrs, func(attr slog.Attr) bool { return attr.Key == userLineKey }) {
		return h.Handler.WithAttrs(attrs)
	}
	return valueHandler{h.Handler.WithAttrs(attrsWithoutValues(attrs))}
}

// WithGroup implements slog.Handler.
func (h valueHandler) WithGroup(name string) slog.Handler {
	return valueHandler{h.Handler.WithGroup(name)}
}

func attrWithoutValues(attr slog.Attr) slog.Attr {
	value := attr.Value.Resolve()
	if value.Kind() == slog.KindAny {
		if err, is := value.Any().(error); is {
			return slog.String(attr.Key, WithoutValues(err))
		}
	}
	if plainKeys[attr.Key] {
		return attr
	}
	if dataKey.MatchString(attr.Key) {
		return slog.String(attr.Key, Hidden)
	}
	switch value.Kind() {
	case slog.KindGroup:
		return slog.Attr{Key: attr.Key, Value: slog.GroupValue(attrsWithoutValues(value.Group())...)}
	case slog.KindString, slog.KindAny:
		if value.Any() != nil {
			return slog.String(attr.Key, TextWithoutValues(value.String()))
		}
	}
	return attr
}

func attrsWithoutValues(attrs []slog.Attr) []slog.Attr {
	safe := make([]slog.Attr, len(attrs))
	for i, attr := range attrs {
		safe[i] = attrWithoutValues(attr)
	}
	return safe
}
