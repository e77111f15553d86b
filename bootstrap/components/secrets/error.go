package secrets

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
)

// discreet is an error whose text has no secret in it.
type discreet struct {
	err  error
	text string
}

// Error gives the text without secrets.
func (d *discreet) Error() string { return d.text }

// Unwrap gives the error, so that its kind is known.
func (d *discreet) Unwrap() error { return d.err }

// Error returns an error without the secrets; nil for nil.
func (s *Secrets) Error(err error) error {
	if err == nil || !s.Any() {
		return err
	}
	text := s.Hide(err.Error())
	if text == err.Error() {
		return err
	}
	if fault, is := err.(*document.Fault); is { //nolint:errorlint // one that is wrapped keeps its place by Unwrap
		return &document.Fault{File: fault.File, Line: fault.Line, What: s.Hide(fault.What)}
	}
	if some, is := errors.AsType[*adapter.PartErrors](err); is { // the failures of the parts are shown one by one
		failed := make(map[int]error, len(some.Failed))
		for i, failure := range some.Failed {
			failed[i] = s.Error(failure)
		}
		return &adapter.PartErrors{Failed: failed}
	}
	return &discreet{err: err, text: text}
}

// Errors returns a list without the secrets.
func (s *Secrets) Errors(list []error) []error {
	for i := range list {
		list[i] = s.Error(list[i])
	}
	return list
}

// handler writes log lines without secrets.
type handler struct {
	slog.Handler
	secrets *Secrets
}

// Handler returns a log handler that hides the secrets in what it passes on.
func (s *Secrets) Handler(next slog.Handler) slog.Handler { return &handler{next, s} }

// Handle writes a line.
func (h *handler) Handle(ctx context.Context, record slog.Record) error {
	if !h.secrets.Any() {
		return h.Handler.Handle(ctx, record)
	}
	clean := slog.NewRecord(record.Time, record.Level, h.secrets.Hide(record.Message), record.PC)
	record.Attrs(func(attr slog.Attr) bool {
		clean.AddAttrs(h.secrets.attr(attr))
		return true
	})
	return h.Handler.Handle(ctx, clean)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clean := make([]slog.Attr, len(attrs))
	for i, attr := range attrs {
		clean[i] = h.secrets.attr(attr)
	}
	return &handler{h.Handler.WithAttrs(clean), h.secrets}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.secrets}
}

func (s *Secrets) attr(attr slog.Attr) slog.Attr {
	attr.Value = attr.Value.Resolve()
	switch attr.Value.Kind() {
	case slog.KindString:
		attr.Value = slog.StringValue(s.Hide(attr.Value.String()))
	case slog.KindGroup:
		group := attr.Value.Group()
		clean := make([]slog.Attr, len(group))
		for i, inner := range group {
			clean[i] = s.attr(inner)
		}
		attr.Value = slog.GroupValue(clean...)
	case slog.KindAny:
		if err, is := attr.Value.Any().(error); is {
			attr.Value = slog.AnyValue(s.Error(err))
		} else if text := fmt.Sprint(attr.Value.Any()); s.Hide(text) != text {
			attr.Value = slog.StringValue(s.Hide(text))
		}
	}
	return attr
}
