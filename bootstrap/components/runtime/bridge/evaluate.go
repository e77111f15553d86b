package bridge

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/expression"
	"github.com/understudy-ha/understudy/plugins/component"
)

// evaluator is an option with Bloblang in it.
type evaluator struct {
	option string
	// bind returns the function that evaluates the option for a part of a batch. Binding may cost as much as the batch has parts.
	bind func(batch service.MessageBatch) func(i int) ([]any, error)
}

// conversion changes the text of a template before it is parsed.
type conversion func(template string) string

func asWritten(template string) string { return template }

// Deriver is a built-in component that needs the results of templates which it has derived from its options. It is found by assertion.
type Deriver interface {
	// DerivedTemplates returns them by their names in Message.Evaluated. A template that cannot be parsed has no result.
	DerivedTemplates() map[string]string
}

func compileDerived(built component.Component, convert conversion) (all []evaluator) {
	deriver, is := built.(Deriver)
	if !is {
		return nil
	}
	for name, text := range deriver.DerivedTemplates() {
		if template, err := parseTemplate(convert(text), component.Option{}); err == nil {
			all = append(all, templateEvaluator(name, template))
		}
	}
	return all
}

// compile parses the expressions in a configuration, optionally with its templates, and reports their errors to it.
func compile(config *component.Config, withTemplates bool, convert conversion) (all []evaluator) {
	config.Walk(func(path string, option component.Option, owner *component.Config) {
		switch {
		case option.HTML && owner.String(option.Name) != "":
			page, err := htmlEvaluator(path, convert(owner.String(option.Name)), option.NotNull)
			if err != nil {
				owner.Errorf(option.Name, "%v", err)
				return
			}
			all = append(all, page)
		case withTemplates && option.Type == component.TypeTemplate && owner.String(option.Name) != "":
			text := owner.String(option.Name)
			template, err := parseTemplate(convert(text), option)
			if err != nil {
				owner.Errorf(option.Name, "%q: %v", text, err)
				return
			}
			all = append(all, withOutlines(templateEvaluator(path, template), text))
		case option.Type == component.TypeExpressions && len(owner.Strings(option.Name)) > 0:
			list, err := expression.Parse(path, owner.Strings(option.Name))
			if err != nil {
				owner.Errorf(option.Name, "%v", err)
				return
			}
			all = append(all, withOutlines(listEvaluator(path, list), strings.Join(owner.Strings(option.Name), "\n")))
		}
	})
	return all
}

// evaluate sets Evaluated in the part that belongs to each message.
func (in *Instance) evaluate(messages service.MessageBatch, parts []*component.Message) {
	for _, e := range in.expressions {
		bound := e.bind(messages)
		for i, part := range parts {
			if part.Evaluated == nil {
				part.Evaluated = make(map[string]component.Evaluation, len(in.expressions))
			}
			values, err := bound(i)
			part.Evaluated[e.option] = component.Evaluation{Values: values, Err: component.Content(err)}
		}
	}
}

// Sample returns a part as a producer would get it, for component.Destination. It returns nil for nil.
func (in *Instance) Sample(from *component.Message) *component.Message {
	if from == nil {
		return nil
	}
	m := service.NewMessage(from.Content)
	setMetadata(m, from.Metadata)
	m.MetaSetMut(ports.MetaMessageID, "0")
	part := in.export(m, 0, metadataOf(m))
	part.Key, part.Total = part.ID, 1
	in.evaluate(service.MessageBatch{m}, []*component.Message{part})
	return part
}

var interpolation = regexp.MustCompile(`\$\{!([^}]*)\}`)

// ParseTemplate parses a template that is no address. notNull is Option.NotNull.
func ParseTemplate(text string, notNull bool) (*service.InterpolatedString, error) {
	return parseTemplate(text, component.Option{NotNull: notNull})
}

// parseTemplate parses a text so that NaN and infinity fail. With Option.NotNull, null fails too, except in an expression that contains a }.
// Option.Address has no such exception.
func parseTemplate(text string, option component.Option) (*service.InterpolatedString, error) {
	parsed, err := service.NewInterpolatedString(text)
	if err != nil {
		return nil, err
	}
	if _, static := parsed.Static(); static {
		return parsed, nil
	}
	if option.NotNull {
		strict := interpolation.ReplaceAllString(text, "$${!($1).not_null()}")
		if _, err := service.NewInterpolatedString(strict); err == nil {
			text = strict
		}
	}
	text = exact.Own.Template(text)
	if option.Address {
		text = builtins.AsAddress(text)
	}
	return service.NewInterpolatedString(text)
}

func listEvaluator(option string, list *expression.List) evaluator {
	return evaluator{option, func(batch service.MessageBatch) func(int) ([]any, error) {
		return func(i int) ([]any, error) { return list.Values(batch[i]) }
	}}
}

// Source returns the message of a part, for expression.SubjectOf.
func (h *host) Source(part *component.Message) (*service.Message, error) {
	batch, err := h.origins([]*component.Message{part})
	if err != nil {
		return nil, err
	}
	return batch[0], nil
}

func templateEvaluator(option string, template *service.InterpolatedString) evaluator {
	if text, static := template.Static(); static {
		values := []any{text}
		constant := func(int) ([]any, error) { return values, nil }
		return evaluator{option, func(service.MessageBatch) func(int) ([]any, error) { return constant }}
	}
	return evaluator{option, func(batch service.MessageBatch) func(int) ([]any, error) {
		executor := batch.InterpolationExecutor(template)
		return func(i int) ([]any, error) {
			text, err := executor.TryString(i)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", option, err)
			}
			return []any{text}, nil
		}
	}}
}
