package sql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/expression"
	"github.com/understudy-ha/understudy/plugins/component"
)

// previewFunc describes the write of a part for bootstrap try.
type previewFunc = func(context.Context, *component.Message) (map[string]string, error)

// PreviewParts implements components.PartsPreviewer. It returns nil for a single statement, which its options describe.
func (p *Producer) PreviewParts([]*component.Message) func(context.Context, *component.Message) (map[string]string, error) {
	return p.config.script.previewer()
}

// PreviewParts implements components.PartsPreviewer. It returns nil for a single statement, which its options describe.
func (s *Service) PreviewParts([]*component.Message) func(context.Context, *component.Message) (map[string]string, error) {
	return s.config.script.previewer()
}

func (steps script) previewer() previewFunc {
	if steps == nil {
		return nil
	}
	return steps.preview
}

// preview shows each statement with its values. A field of a result is a text such as "<sale.id>", because no statement runs.
func (steps script) preview(ctx context.Context, m *component.Message) (map[string]string, error) {
	subject, err := expression.SubjectOf(ctx, m)
	if err != nil {
		return nil, err
	}
	fields := map[string]string{}
	for i, s := range steps {
		label := fmt.Sprintf("statement %0*d", len(strconv.Itoa(len(steps))), i+1) // the labels are sorted as text
		fields[label] = s.text
		switch lists, err := s.values.Rows(subject); {
		case err != nil && (!s.dependent || !s.listDependent && errors.Is(err, expression.ErrNoList)):
			return fields, inStatement(err, i)
		case err != nil:
			fields[label+" values"] = "unknown without the earlier results: " + err.Error()
		case s.forEach || len(lists[0]) > 0:
			fields[label+" values"] = s.describe(lists)
		}
		if s.as != "" {
			standIn := map[string]any{}
			for _, field := range s.read {
				standIn[field] = "<" + s.as + "." + field + ">"
			}
			subject = subject.With(s.as, standIn)
		}
	}
	return fields, nil
}

func (s *step) describe(lists [][]any) string {
	switch {
	case !s.forEach:
		return expression.Describe(lists[0])
	case len(lists) == 0:
		return "none, because the list is empty"
	}
	texts := make([]string, len(lists))
	for i, values := range lists {
		texts[i] = "(" + expression.Describe(values) + ")"
	}
	return strings.Join(texts, ", ")
}
