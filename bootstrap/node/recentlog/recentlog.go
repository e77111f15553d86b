// Package recentlog keeps the latest warnings and errors that a node has logged about each workflow, in memory.
package recentlog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/redact"
)

// Limits of what is kept. A log step can choose its text and its attributes.
const (
	maxAge       = 24 * time.Hour
	maxWorkflows = 1000
	maxWarnings  = 20
	maxDetails   = 8
	maxText      = 600
)

// Warning stands for the lines with the same text and step. Time and Details are those of the latest.
type Warning struct {
	Text, Step string
	Count      uint64
	Time       time.Time
	Details    []string
}

// Warnings is safe for concurrent use. Its zero value is empty.
type Warnings struct {
	mu sync.Mutex
	// byWorkflow has the newest first; guarded by mu.
	byWorkflow map[string][]Warning
}

// Of returns the warnings of a workflow, the newest first.
func (w *Warnings) Of(workflow string) []Warning {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.byWorkflow[workflow]), isOld)
}

// Clear removes the warnings of all workflows.
func (w *Warnings) Clear() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byWorkflow = nil
}

func isOld(w Warning) bool { return time.Since(w.Time) > maxAge }

func (w *Warnings) add(workflow string, warning Warning) {
	w.mu.Lock()
	defer w.mu.Unlock()
	kept, known := w.byWorkflow[workflow]
	if !known && len(w.byWorkflow) >= maxWorkflows {
		return
	}
	if w.byWorkflow == nil {
		w.byWorkflow = map[string][]Warning{}
	}
	kept = slices.DeleteFunc(kept, isOld)
	if i := slices.IndexFunc(kept, func(k Warning) bool { return k.Text == warning.Text && k.Step == warning.Step }); i >= 0 {
		warning.Count += kept[i].Count
		kept = slices.Delete(kept, i, i+1)
	}
	w.byWorkflow[workflow] = slices.Insert(kept[:min(len(kept), maxWarnings-1)], 0, warning)
}

// Handler returns a log handler that records warnings, and passes all lines on. Secrets must have been hidden before it.
func (w *Warnings) Handler(next slog.Handler) slog.Handler { return handler{Handler: next, to: w} }

type handler struct {
	slog.Handler
	to    *Warnings
	attrs []slog.Attr
}

func (h handler) Handle(ctx context.Context, record slog.Record) error {
	if record.Level >= slog.LevelWarn {
		if workflow, warning := h.read(record); workflow != "" {
			h.to.add(workflow, warning)
		}
	}
	return h.Handler.Handle(ctx, record)
}

// read finds the workflow in the attribute of that name, or in the path of a component: adapter/channel/workflow/step.
func (h handler) read(record slog.Record) (workflow string, warning Warning) {
	warning = Warning{Text: redact.Shorten(record.Message, maxText), Count: 1, Time: record.Time}
	for _, attr := range slices.AppendSeq(slices.Clone(h.attrs), record.Attrs) {
		value := redact.Shorten(attr.Value.String(), maxText)
		switch path := strings.SplitN(value, "/", 4); {
		case attr.Key == "workflow":
			workflow = cmp.Or(workflow, value)
		case attr.Key == "step":
			warning.Step = cmp.Or(warning.Step, value)
		case attr.Key == "component" && len(path) == 4:
			workflow, warning.Step = cmp.Or(workflow, path[2]), cmp.Or(warning.Step, path[3])
		case attr.Key == "custom_source": // it only marks the lines of a log step
		case value != "" && (len(warning.Details) < maxDetails || attr.Key == "error"):
			warning.Details = append(warning.Details, redact.Shorten(attr.Key, redact.MaxName)+": "+value)
		}
	}
	return workflow, warning
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.to, slices.Concat(h.attrs, attrs)}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.to, h.attrs}
}
