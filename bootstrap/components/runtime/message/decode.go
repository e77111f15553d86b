package message

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
)

// decodeJSON returns what a json.Decoder with UseNumber makes of a text with one document. It needs less than half the time, because that
// Decoder uses reflection for each value.
func decodeJSON(text []byte) (any, error) {
	tokens := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	value, err := decodeValue(tokens)
	if err != nil { // the error has the wording of package json, like those of Benthos
		return nil, LocateJSON(text, cmp.Or(json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage)), err))
	}
	if _, err := tokens.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more content after the document; for one document a line, split the lines first")
	}
	return value, nil
}

func decodeValue(tokens *jsontext.Decoder) (any, error) {
	token, err := tokens.ReadToken()
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case '{':
		return decodeObject(tokens)
	case '[':
		return decodeArray(tokens)
	case '"':
		return token.String(), nil
	case '0':
		return json.Number(token.String()), nil
	case 't', 'f':
		return token.Bool(), nil
	default:
		return nil, nil
	}
}

// decodeObject reads what follows the opening brace.
func decodeObject(tokens *jsontext.Decoder) (map[string]any, error) {
	object := map[string]any{}
	for {
		token, err := tokens.ReadToken()
		if err != nil || token.Kind() == '}' {
			return object, err
		}
		key := token.String() // the next read invalidates the token
		if object[key], err = decodeValue(tokens); err != nil {
			return nil, err
		}
	}
}

// decodeArray reads what follows the opening bracket.
func decodeArray(tokens *jsontext.Decoder) ([]any, error) {
	array := []any{}
	for tokens.PeekKind() != ']' {
		element, err := decodeValue(tokens)
		if err != nil {
			return nil, err
		}
		array = append(array, element)
	}
	_, err := tokens.ReadToken()
	return array, err
}
