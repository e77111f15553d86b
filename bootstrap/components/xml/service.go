package xml

import (
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// The operators of the xml processor. The first has the name and the options that it has in Redpanda Connect.
const (
	operatorToJSON   = "to_json"
	operatorFromJSON = "from_json"
	operatorSplit    = "split"
)

func xmlSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Fields(
		service.NewStringEnumField("operator", operatorToJSON, operatorFromJSON, operatorSplit).Default(operatorToJSON),
		service.NewBoolField("cast").Default(false),
		service.NewStringListField("lists").Default([]any{}),
		service.NewStringField("path").Default(""),
		service.NewStringMapField("namespaces").Default(map[string]any{}),
		service.NewStringField("indent").Default(""),
	)
}

func newXML(parsed *service.ParsedConfig, _ *service.Resources) (service.Processor, error) {
	operator, err := parsed.FieldString("operator")
	if err != nil {
		return nil, err
	}
	switch operator {
	case operatorFromJSON:
		return newFromJSON(parsed)
	case operatorSplit:
		return newSplit(parsed)
	case operatorToJSON:
	default:
		return nil, fmt.Errorf("operator: %q; want %s, %s or %s", operator, operatorToJSON, operatorFromJSON, operatorSplit)
	}
	cast, err := parsed.FieldBool("cast")
	if err != nil {
		return nil, err
	}
	lists, err := parsed.FieldStringList("lists")
	if err != nil {
		return nil, err
	}
	return processor(func(m *service.Message) (service.MessageBatch, error) {
		content, err := m.AsBytes()
		if err != nil {
			return nil, err
		}
		value, err := parseXML(content, cast, lists)
		if err != nil {
			return nil, fmt.Errorf("XML: %w", err)
		}
		m.SetStructuredMut(value)
		return service.MessageBatch{m}, nil
	}), nil
}

func newFromJSON(parsed *service.ParsedConfig) (service.Processor, error) {
	indent, err := parsed.FieldString("indent")
	if err != nil {
		return nil, err
	}
	return processor(func(m *service.Message) (service.MessageBatch, error) {
		value, err := m.AsStructured()
		if err != nil {
			return nil, err
		}
		text, err := formatXML(value, indent)
		if err != nil {
			return nil, fmt.Errorf("XML: %w", err)
		}
		m.SetBytes(text)
		return service.MessageBatch{m}, nil
	}), nil
}

func newSplit(parsed *service.ParsedConfig) (service.Processor, error) {
	expression, err := parsed.FieldString("path")
	if err != nil {
		return nil, err
	}
	namespaces, err := parsed.FieldStringMap("namespaces")
	if err != nil {
		return nil, err
	}
	if expression == "" {
		return nil, fmt.Errorf("operator %s wants a path, say /orders/order", operatorSplit)
	}
	p, err := compilePath(expression, namespaces)
	if err != nil {
		return nil, err
	}
	return processor(func(m *service.Message) (service.MessageBatch, error) {
		content, err := m.AsBytes()
		if err != nil {
			return nil, err
		}
		documents, err := p.split(content)
		if err != nil {
			return nil, fmt.Errorf("XML: %w", err)
		}
		parts := make(service.MessageBatch, len(documents))
		for i, document := range documents {
			parts[i] = m.Copy()
			parts[i].SetBytes(document)
		}
		return parts, nil
	}), nil
}
