package componentrpc

import (
	"context"
	"log/slog"
	"slices"

	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// logHandler sends the log of an instance to its Env.Logger in the node, which removes the secrets.
type logHandler struct {
	link  *link
	level slog.Leveler
	// prefix is the open groups, each with a dot at its end.
	prefix     string
	attributes []*componentv1.Field
}

func (h *logHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.level.Level()
}

func (h *logHandler) Handle(_ context.Context, record slog.Record) error {
	out := &componentv1.LogRecord{Level: int32(record.Level), Message: []byte(record.Message), Attributes: slices.Clone(h.attributes)}
	for attr := range record.Attrs {
		out.Attributes = appendAttr(out.Attributes, h.prefix, attr)
	}
	return h.link.send(&componentv1.Frame{Body: &componentv1.Frame_Log{Log: out}})
}

func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.attributes = slices.Clone(h.attributes)
	for _, attr := range attrs {
		with.attributes = appendAttr(with.attributes, h.prefix, attr)
	}
	return &with
}

func (h *logHandler) WithGroup(name string) slog.Handler {
	with := *h
	with.prefix = groupPrefix(h.prefix, name)
	return &with
}

func groupPrefix(prefix, name string) string {
	if name == "" {
		return prefix
	}
	return prefix + name + "."
}

// appendAttr flattens groups. Numbers, flags and times keep their type, and all other values become text.
func appendAttr(fields []*componentv1.Field, prefix string, attr slog.Attr) []*componentv1.Field {
	value := attr.Value.Resolve()
	var plain any
	switch value.Kind() {
	case slog.KindGroup:
		for _, member := range value.Group() {
			fields = appendAttr(fields, groupPrefix(prefix, attr.Key), member)
		}
		return fields
	case slog.KindBool, slog.KindInt64, slog.KindUint64, slog.KindFloat64, slog.KindTime:
		plain = value.Any()
	default:
		plain = value.String()
	}
	encoded, _ := encodeValue(plain, 0) // these types are all allowed
	return append(fields, &componentv1.Field{Name: []byte(prefix + attr.Key), Value: encoded})
}

// writeLog logs a record of the plugin in the node.
func writeLog(logger *slog.Logger, record *componentv1.LogRecord) {
	attrs := make([]slog.Attr, len(record.GetAttributes()))
	for i, field := range record.GetAttributes() {
		attrs[i] = slog.Any(string(field.GetName()), decodeValue(field.GetValue()))
	}
	logger.LogAttrs(context.Background(), slog.Level(record.GetLevel()), string(record.GetMessage()), attrs...)
}

// lowestLevel returns the lowest standard level that a logger writes.
func lowestLevel(ctx context.Context, logger *slog.Logger) slog.Level {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn} {
		if logger.Enabled(ctx, level) {
			return level
		}
	}
	return slog.LevelError
}
