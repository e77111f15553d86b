package componentrpc

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// maxDepth is the limit for nested lists and objects in a value. It keeps a frame below the recursion limit of the protobuf decoder.
const maxDepth = 1000

var errTooDeep = fmt.Errorf("lists and objects are nested more than %d deep", maxDepth)

// encodeValue keeps the type of a value, except that integers become int64 or uint64.
func encodeValue(value any, depth int) (*componentv1.Value, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	out := &componentv1.Value{}
	switch value := value.(type) {
	case nil:
	case string:
		out.Kind = &componentv1.Value_Text{Text: []byte(value)}
	case []byte:
		out.Kind = &componentv1.Value_Binary{Binary: value}
	case bool:
		out.Kind = &componentv1.Value_Flag{Flag: value}
	case int, int8, int16, int32, int64:
		out.Kind = &componentv1.Value_Integer{Integer: reflect.ValueOf(value).Int()}
	case uint, uint8, uint16, uint32, uint64:
		out.Kind = &componentv1.Value_Unsigned{Unsigned: reflect.ValueOf(value).Uint()}
	case float64:
		out.Kind = &componentv1.Value_Double{Double: value}
	case float32:
		out.Kind = &componentv1.Value_Single{Single: value}
	case json.Number:
		out.Kind = &componentv1.Value_Decimal{Decimal: []byte(value)}
	case time.Time:
		out.Kind = &componentv1.Value_Time{Time: encodeTime(value)}
	case []any:
		values, err := encodeValues(value, depth+1)
		if err != nil {
			return nil, err
		}
		out.Kind = &componentv1.Value_List{List: &componentv1.List{Values: values}}
	case map[string]any:
		fields, err := encodeFields(value, depth+1)
		if err != nil {
			return nil, err
		}
		out.Kind = &componentv1.Value_Object{Object: &componentv1.Object{Fields: fields}}
	default:
		return nil, fmt.Errorf("a value of type %T cannot be sent; see component.Message for the allowed types", value)
	}
	return out, nil
}

func encodeValues(values []any, depth int) ([]*componentv1.Value, error) {
	out := make([]*componentv1.Value, len(values))
	for i, value := range values {
		var err error
		if out[i], err = encodeValue(value, depth); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func encodeFields(fields map[string]any, depth int) ([]*componentv1.Field, error) {
	out := make([]*componentv1.Field, 0, len(fields))
	for name, value := range fields {
		encoded, err := encodeValue(value, depth)
		if err != nil && depth == 0 {
			err = fmt.Errorf("%q: %w", name, err)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, &componentv1.Field{Name: []byte(name), Value: encoded})
	}
	return out, nil
}

func decodeValue(value *componentv1.Value) any {
	switch kind := value.GetKind().(type) {
	case *componentv1.Value_Text:
		return string(kind.Text)
	case *componentv1.Value_Binary:
		return kind.Binary
	case *componentv1.Value_Flag:
		return kind.Flag
	case *componentv1.Value_Integer:
		return kind.Integer
	case *componentv1.Value_Unsigned:
		return kind.Unsigned
	case *componentv1.Value_Double:
		return kind.Double
	case *componentv1.Value_Single:
		return kind.Single
	case *componentv1.Value_Decimal:
		return json.Number(kind.Decimal)
	case *componentv1.Value_Time:
		return decodeTime(kind.Time)
	case *componentv1.Value_List:
		return decodeValues(kind.List.GetValues())
	case *componentv1.Value_Object:
		return decodeFields(kind.Object.GetFields())
	}
	return nil
}

func decodeValues(values []*componentv1.Value) []any {
	out := make([]any, len(values))
	for i, value := range values {
		out[i] = decodeValue(value)
	}
	return out
}

func decodeFields(fields []*componentv1.Field) map[string]any {
	out := make(map[string]any, len(fields))
	for _, field := range fields {
		out[string(field.GetName())] = decodeValue(field.GetValue())
	}
	return out
}

func encodeTime(t time.Time) *componentv1.Time {
	zone, offset := t.Zone()
	return &componentv1.Time{UnixSeconds: t.Unix(), Nanos: int32(t.Nanosecond()), Zone: []byte(zone), Offset: int32(offset)}
}

func decodeTime(t *componentv1.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	location := time.UTC
	if zone := string(t.GetZone()); zone != "UTC" || t.GetOffset() != 0 {
		location = time.FixedZone(zone, int(t.GetOffset()))
	}
	return time.Unix(t.GetUnixSeconds(), int64(t.GetNanos())).In(location)
}
