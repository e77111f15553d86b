package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/trial"
	"github.com/understudy-ha/understudy/profiler"
)

// Without --full, a step shows so many parts, and so many bytes of each.
const triedParts, triedBytes = 5, 2000

var modeTexts = map[trial.Mode]string{
	trial.Skipped: ": NOT RUN without --mock or --live", trial.Mocked: ": mocked", trial.Live: ": live",
}

// tryPrinter prints at one level of indentation.
type tryPrinter struct {
	w      io.Writer
	full   bool
	margin string
}

func (p tryPrinter) under(margin string) tryPrinter {
	p.margin += margin
	return p
}

func (p tryPrinter) line(format string, args ...any) {
	text := strings.TrimSuffix(visible(fmt.Sprintf(format, args...), "\n\t"), "\n")
	fmt.Fprintln(p.w, p.margin+strings.ReplaceAll(text, "\n", "\n"+p.margin))
}

func (p tryPrinter) report(report *tryReport) {
	for i, m := range report.Messages {
		if i > 0 {
			p.line("")
		}
		if m.Input.After == "" {
			p.line("message %s", m.Input.ID)
		} else {
			p.line("message %s, as stored after %s", m.Input.ID, m.Input.After)
		}
		p.under("  ").parts(slices.Concat(m.Input.Batches...), nil)
		if m.OrderBy != "" {
			p.line("order-by: %s", m.OrderBy)
		}
		for _, e := range m.Steps {
			p.event(e)
		}
		for _, failure := range m.Failures {
			p.line("FAILED at %s: %s", failure.Step, failure.Error)
		}
	}
	for _, note := range report.Notes {
		p.line("note: %s", note)
	}
}

func (p tryPrinter) event(e *trial.Event) {
	if e.Condition != "" {
		p.line("case %s", e.Condition)
	}
	p.line("%s (%s, line %d)%s", e.Step, e.Type, e.Line, modeTexts[e.Mode])
	p = p.under("  ")
	for _, inner := range e.Steps {
		p.event(inner)
	}
	p.each(e.Writes, func(p tryPrinter, _ int, part trial.Part) { p.write(e, part) })
	isProducer := e.Kind == profiler.KindProducer.String()
	switch {
	case e.Mode == trial.Skipped:
	case len(e.Out) > 0 && len(e.Steps)+len(e.Writes) > 0:
		p.line("result")
		p.under("  ").parts(e.Out, e.In)
	case len(e.Out) > 0:
		p.parts(e.Out, e.In)
	case isProducer && len(e.Steps)+len(e.Writes) > 0:
	case e.Error != "":
		p.line("error: %s", e.Error)
	case isProducer:
		p.line("nothing would be written")
	default:
		p.line("filtered")
	}
}

func (p tryPrinter) write(e *trial.Event, part trial.Part) {
	switch {
	case part.Error != "":
		p.line("would fail: %s", part.Error)
		return
	case e.Mode == trial.Live:
		p.line("sends")
	case part.To == nil:
		p.line("would get this; its options and the components inside it are not evaluated")
	default:
		p.line("would send")
	}
	p = p.under("  ")
	for _, field := range slices.Sorted(maps.Keys(part.To)) {
		p.line("%s: %s", field, part.To[field])
	}
	if part.Body != nil {
		part.Content = *part.Body
	}
	if part.To["statement"]+part.To["statement 1"]+part.To["statement 01"] == "" { // a database gets only the values
		p.content(part.Content)
	}
	if part.Verdict != "" {
		p.line("verdict: %s", part.Verdict)
	}
}

func (p tryPrinter) each(parts []trial.Part, show func(p tryPrinter, i int, part trial.Part)) {
	for i, part := range parts {
		switch {
		case len(parts) == 1:
			show(p, i, part)
		case i == triedParts && !p.full:
			p.line("and %d more parts, which --full prints", len(parts)-i)
			return
		default:
			p.line("part %d of %d", i+1, len(parts))
			show(p.under("  "), i, part)
		}
	}
}

// parts prints the content of each part, and the metadata that differs from that before the step.
func (p tryPrinter) parts(parts, before []trial.Part) {
	p.each(parts, func(p tryPrinter, i int, part trial.Part) {
		var old trial.Part
		if len(before) == len(parts) || len(before) == 1 {
			old = before[min(i, len(before)-1)]
		}
		for _, name := range slices.Sorted(maps.Keys(part.Metadata)) {
			if !reflect.DeepEqual(old.Metadata[name], part.Metadata[name]) && name != ports.MetaMessageID {
				p.line("@%s = %s", name, metadataText(part.Metadata[name]))
			}
		}
		for _, name := range slices.Sorted(maps.Keys(old.Metadata)) {
			if _, kept := part.Metadata[name]; !kept {
				p.line("@%s is removed", name)
			}
		}
		if part.Error != "" {
			p.line("error: %s", part.Error)
		}
		if old.Metadata != nil && old.Content == part.Content {
			p.line("content unchanged")
		} else {
			p.content(part.Content)
		}
	})
}

// metadataText returns an object or a list as JSON, and any other value as text.
func metadataText(value any) string {
	switch value.(type) {
	case map[string]any, []any:
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		if encoder.Encode(value) == nil {
			return strings.TrimSuffix(text.String(), "\n")
		}
	}
	return fmt.Sprint(value)
}

func (p tryPrinter) content(text string) {
	if len(text) <= triedBytes || p.full {
		p.under("| ").line("%s", text)
		return
	}
	p.under("| ").line("%s", text[:triedBytes])
	p.line("and %d more bytes, which --full prints", len(text)-triedBytes)
}
