package components

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7"
	"github.com/understudy-ha/understudy/profiler"
)

// This file keeps patients' data out of the errors of steps, which reach the log, health and notifications.

// hl7Types are the components that handle HL7. Their own errors quote no values.
var hl7Types = []string{"hl7", "format_hl7", "mllp"}

// hider removes the values from the text of an error.
type hider func(text string) string

// hiderOf returns the hider of a step, which keeps the values in the step's configuration. It returns nil if the step cannot get HL7.
func (a *analyzer) hiderOf(s *steptree.Step) hider {
	isDiscreet := s.Kind != profiler.KindConsumer && slices.Contains(hl7Types, s.Type) // a consumer also evaluates message-id and order-by
	root := &s.Root().Spec
	always := getsHL7(root)
	if isDiscreet || !always && !isFedByOthers(root) {
		return nil
	}
	isConfigured := func(value string) bool { return anyText(value, s.Node, s.MessageID, s.OrderBy) }
	return func(text string) string {
		if !always && !a.patients.reaches(root.Path) {
			return text
		}
		return hl7.HideValues(a.secrets.Hide(text), isConfigured) // half of a secret is not recognized
	}
}

// getsHL7 reports whether a step, or one before it in its workflow, handles HL7.
func getsHL7(last *ports.Spec) bool {
	for spec := last; spec != nil; spec = spec.Previous {
		if handlesHL7(spec) {
			return true
		}
	}
	return false
}

func handlesHL7(spec *ports.Spec) bool {
	return hasHL7Component(spec.Node) || anyText(".hl7(", spec.Node, spec.MessageID, spec.OrderBy, spec.Track)
}

func hasHL7Component(node *yaml.Node) bool {
	for key, value := range document.Pairs(node) {
		if slices.Contains(hl7Types, key.Value) && value.Value == "" || key.Value == "records" && value.Value == "hl7" {
			return true
		}
	}
	return node != nil && slices.ContainsFunc(node.Content, hasHL7Component)
}

// anyText reports whether a key or a value in the nodes contains a text. A node may be nil.
func anyText(text string, nodes ...*yaml.Node) bool {
	return slices.ContainsFunc(nodes, func(n *yaml.Node) bool {
		return n != nil && (strings.Contains(n.Value, text) || anyText(text, n.Content...))
	})
}

// errorFilter returns what removes the secrets and the patients' data from the errors of a step, or nil if there are none. It also applies
// the latter to the lines that Benthos logs for the step.
func (b builder) errorFilter(s *steptree.Step, hideSecrets func(error) error) func(error) error {
	if hide := b.hiderOf(s); hide != nil {
		b.runtime.HideInLog(s.Path, hide)
		return func(err error) error { return hide.inError(hideSecrets(err)) }
	}
	if b.secrets.Any() {
		return hideSecrets
	}
	return nil
}

func (hide hider) inError(err error) error {
	if err == nil {
		return nil
	}
	if text := hide(err.Error()); text != err.Error() {
		return &hiddenError{err, text}
	}
	return err
}

type hiddenError struct {
	err  error
	text string
}

func (e *hiddenError) Error() string { return e.text }
func (e *hiddenError) Unwrap() error { return e.err }

// hidingHandler applies a hider to the attributes that a component logs.
type hidingHandler struct {
	slog.Handler
	hide hider
}

// Handle implements slog.Handler.
func (h hidingHandler) Handle(ctx context.Context, record slog.Record) error {
	safe := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	for attr := range record.Attrs {
		if text := attr.Value.String(); h.hide(text) != text {
			attr.Value = slog.StringValue(h.hide(text))
		}
		safe.AddAttrs(attr)
	}
	return h.Handler.Handle(ctx, safe)
}

// WithAttrs implements slog.Handler.
func (h hidingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return hidingHandler{h.Handler.WithAttrs(attrs), h.hide}
}

// WithGroup implements slog.Handler.
func (h hidingHandler) WithGroup(name string) slog.Handler {
	return hidingHandler{h.Handler.WithGroup(name), h.hide}
}
