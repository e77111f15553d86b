package openapi

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Output is a message as management.JSON writes it: every field is present, and one that is not set is null.
func Output[M proto.Message]() Body {
	var m M
	return jsonBody(func(named schemas) *schema { return messages{named: named}.message(m.ProtoReflect().Descriptor()) })
}

// Input is a message as protojson reads it, so every field is optional. The omitted fields are set by the server.
func Input[M proto.Message](omitted ...protoreflect.Name) Body {
	var m M
	return jsonBody(func(named schemas) *schema {
		return messages{named: named, input: true, omitted: omitted}.message(m.ProtoReflect().Descriptor())
	})
}

// messages makes the schemas of messages that travel in one direction.
type messages struct {
	named   schemas
	input   bool
	omitted []protoreflect.Name
}

func (m messages) message(of protoreflect.MessageDescriptor) *schema {
	name := strings.TrimPrefix(string(of.FullName()), "understudy.")
	if m.input && !strings.HasSuffix(name, "Request") { // a response may contain it too
		name += "Input"
	}
	return m.named.object(name, func(object *schema) {
		for i := range of.Fields().Len() {
			field := of.Fields().Get(i)
			if slices.Contains(m.omitted, field.Name()) {
				continue
			}
			object.Properties[field.JSONName()] = m.field(field)
			alternative := field.ContainingOneof() != nil && !field.HasOptionalKeyword()
			if !m.input && !alternative {
				object.Required = append(object.Required, field.JSONName())
			}
		}
	})
}

func (m messages) field(field protoreflect.FieldDescriptor) *schema {
	switch {
	case field.IsMap():
		return mapOf(m.value(field.MapValue()))
	case field.IsList():
		return listOf(m.value(field))
	case field.HasPresence():
		return orNull(m.value(field))
	}
	return m.value(field)
}

func (m messages) value(field protoreflect.FieldDescriptor) *schema {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return m.message(field.Message())
	case protoreflect.EnumKind:
		names := &schema{Type: "string"}
		for i := range field.Enum().Values().Len() {
			names.Enum = append(names.Enum, string(field.Enum().Values().Get(i).Name()))
		}
		return names
	case protoreflect.BoolKind:
		return &schema{Type: "boolean"}
	case protoreflect.StringKind:
		return &schema{Type: "string"}
	case protoreflect.BytesKind:
		return &schema{Type: "string", Format: "byte"}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return &schema{Type: "number", Format: "double"}
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return &schema{Type: "integer", Format: "int32"}
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return &schema{Type: "integer", Format: "int64"}
	}
	return &schema{Type: "string", Pattern: `^-?[0-9]+$`} // integers of 64 bits
}
