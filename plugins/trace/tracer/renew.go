package tracer

import (
	"context"
	"log/slog"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

// renewingExporter replaces its exporter when trace.headers.file or trace.ca.file has changed. It is for one goroutine.
type renewingExporter struct {
	spanExporter
	cfg config
	log *slog.Logger
}

// ExportSpans implements spanExporter.
func (e *renewingExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	if e.cfg.filesChanged() {
		if err := e.renew(ctx); err != nil {
			e.log.Warn("the files of the collector's login have changed and cannot be used, so the previous ones stay in use", "error", err)
		}
	}
	return e.spanExporter.ExportSpans(ctx, spans)
}

func (e *renewingExporter) renew(ctx context.Context) error {
	if err := e.cfg.readFiles(); err != nil {
		return err
	}
	next, err := newExporter(context.WithoutCancel(ctx), e.cfg)
	if err != nil {
		return err
	}
	_ = e.Shutdown(ctx) // no request is in progress
	e.spanExporter = next
	return nil
}
