package native

import (
	"context"
	"log/slog"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// LogHandler writes to the logger of a component of Benthos, which adds the component's place in the adapter file. It has no groups.
func LogHandler(to *service.Logger) slog.Handler { return logHandler{to} }

type logHandler struct{ to *service.Logger }

// Enabled leaves the decision to that logger.
func (logHandler) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (h logHandler) Handle(_ context.Context, record slog.Record) error {
	to := h.to
	for attr := range record.Attrs {
		to = to.With(attr.Key, attr.Value.Any())
	}
	switch {
	case record.Level >= slog.LevelError:
		to.Errorf("%s", record.Message)
	case record.Level >= slog.LevelWarn:
		to.Warnf("%s", record.Message)
	case record.Level >= slog.LevelInfo:
		to.Infof("%s", record.Message)
	default:
		to.Debugf("%s", record.Message)
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, attr := range attrs {
		h.to = h.to.With(attr.Key, attr.Value.Any())
	}
	return h
}

// WithGroup implements slog.Handler.
func (h logHandler) WithGroup(string) slog.Handler { return h }
