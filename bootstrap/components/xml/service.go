package xml

import (
	"context"
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/charset"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/xmljson"
)

// The operators of the xml service. The first has the name and the options that it has in Redpanda Connect.
const (
	operatorToJSON   = "to_json"
	operatorFromJSON = "from_json"
	operatorSplit    = "split"
)

func xmlSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Summary("Converts XML to JSON and back, or splits a document.").Fields(
		service.NewStringEnumField("operator", operatorToJSON, operatorFromJSON, operatorSplit).Default(operatorToJSON).Description("What the service does."),
		service.NewStringEnumField("form", string(xmljson.Simple), string(xmljson.Ordered), string(xmljson.Lossy)).Default(string(xmljson.Simple)).Description("For `to_json`. See [XML in JSON](#xml-in-json)."),
		service.NewBoolField("cast").Default(false).
			Description("For `to_json`. Convert numbers, `true` and `false` from text."),
		service.NewStringListField("lists").Default([]any{}).
			Description("For `to_json`. Elements that are a list even if there is only one."),
		service.NewStringField("path").Default("").
			Description("Required for `split`. An XPath expression. Each element that it selects becomes a part."),
		service.NewStringMapField("namespaces").Default(map[string]any{}).
			Description("For `split`. The namespaces of the prefixes in `path`: `{o: 'urn:orders'}`."),
		noResultField("if-none").
			Description("For `split`. If `path` selects nothing, `fail` names the namespaces that the document uses, and `filter` drops the message."),
		service.NewStringField("indent").Default("").
			Description("For `from_json`. White space for each level, such as two spaces. Elements that contain text are not indented inside."),
	)
}

func newXML(parsed *service.ParsedConfig) (processor, error) {
	operator, err := parsed.FieldString("operator")
	if err != nil {
		return nil, err
	}
	var apply processor
	switch operator {
	case operatorToJSON:
		apply, err = newToJSON(parsed)
	case operatorFromJSON:
		apply, err = newFromJSON(parsed)
	case operatorSplit:
		apply, err = newSplit(parsed)
	default:
		err = fmt.Errorf("operator: unknown value %q; use %s, %s or %s", operator, operatorToJSON, operatorFromJSON, operatorSplit)
	}
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
		results, err := apply(ctx, m)
		if err != nil {
			return nil, fmt.Errorf("XML: %w", err)
		}
		return results, nil
	}, nil
}

func newToJSON(parsed *service.ParsedConfig) (processor, error) {
	form, formErr := parsed.FieldString("form")
	cast, castErr := parsed.FieldBool("cast")
	lists, listsErr := parsed.FieldStringList("lists")
	options := xmljson.Options{Form: xmljson.Form(form), Cast: cast, Lists: lists}
	if err := errors.Join(formErr, castErr, listsErr, options.Check()); err != nil {
		return nil, err
	}
	return func(_ context.Context, m *service.Message) (service.MessageBatch, error) {
		doc, err := parseMessage(m, dom.Parse)
		if err != nil {
			return nil, err
		}
		text, err := xmljson.ToJSON(doc, options)
		if err != nil {
			return nil, err
		}
		m.SetBytes(text)
		return service.MessageBatch{m}, nil
	}, nil
}

func newFromJSON(parsed *service.ParsedConfig) (processor, error) {
	indent, err := parsed.FieldString("indent")
	if err := errors.Join(err, xmljson.CheckIndent(indent)); err != nil {
		return nil, err
	}
	return func(_ context.Context, m *service.Message) (service.MessageBatch, error) {
		value, err := orderedValue(m)
		if err != nil {
			return nil, err
		}
		text, err := xmljson.ToXML(value, indent)
		if err != nil {
			return nil, err
		}
		m.SetBytes(text)
		return service.MessageBatch{m}, nil
	}, nil
}

// orderedValue returns the content of a message for ToXML. A message can have JSON text, a parsed value or both. Only the text has the order
// of the keys, and only the value that a mapping has built has types such as bytes. Text that was generated from a value has sorted keys.
func orderedValue(m *service.Message) (any, error) {
	if m.HasStructured() && !m.HasBytes() {
		return m.AsStructured()
	}
	content, err := m.AsBytes()
	if err != nil {
		return nil, err
	}
	if content, err = charset.JSON(content); err != nil {
		return nil, err
	}
	value, sorted, err := xmljson.ParseJSON(content)
	if err == nil && sorted && m.HasStructured() {
		return m.AsStructured()
	}
	return value, err
}
