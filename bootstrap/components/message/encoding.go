package message

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/charset"
)

// PrepareJSON gets a part ready for a component that may parse it as JSON. JSON after a byte order mark is parsed now. The result is an
// error if the content is JSON in another encoding than UTF-8, or has a lone surrogate: the component must not parse that. All other
// content, binary or not, gives nil.
func PrepareJSON(m *service.Message) error {
	if !m.HasBytes() {
		return nil
	}
	content, _ := m.AsBytes() // it has bytes
	body := bytes.TrimPrefix(content, []byte(charset.BOM))
	first := firstASCII(body)
	if first != '{' && first != '[' && first != '"' && len(body) == len(content) {
		return nil
	}
	_, err := charset.JSON(content)
	switch {
	case err == nil && len(body) < len(content) && !m.HasStructured() && json.Valid(body):
		_, _ = parseAfterBOM(m, content) // it is valid
	case err != nil && (json.Valid(body) || strings.Contains(charset.Describe(body), "it is UTF-")):
		return err
	}
	return nil
}

// firstASCII returns the first character other than white space of a text in UTF-8, UTF-16 or UTF-32, if that is ASCII.
func firstASCII(text []byte) byte {
	for _, c := range text {
		switch c {
		case ' ', '\t', '\r', '\n', 0, 0xfe, 0xff:
		default:
			return c
		}
	}
	return 0
}

// Query is BloblangQuery that accepts a byte order mark, and fails if the mapping has read JSON that parsing changes.
func Query(m *service.Message, mapping *bloblang.Executor) (*service.Message, error) {
	odd := PrepareJSON(m)
	if odd == nil {
		return m.BloblangQuery(mapping)
	}
	unparsed := Unparsed(m)
	result, err := unparsed.BloblangQuery(mapping)
	if err != nil || unparsed.HasStructured() {
		return nil, odd
	}
	return result, nil
}

// Unparsed returns a copy of a part that has only its bytes, so that HasStructured shows whether something has parsed it since.
func Unparsed(m *service.Message) *service.Message {
	out := m.Copy()
	content, _ := out.AsBytes() // Benthos never returns an error
	out.SetBytes(content)
	return out
}

// ExplainEncoding adds to the error of a failed part that its content is not UTF-8, which may be the cause.
func ExplainEncoding(m *service.Message) {
	failure := m.GetError()
	if failure == nil || !m.HasBytes() || strings.Contains(failure.Error(), charset.Remedy) {
		return
	}
	content, _ := m.AsBytes() // it has bytes
	if odd := charset.Describe(bytes.TrimPrefix(content, []byte(charset.BOM))); odd != "" {
		m.SetError(fmt.Errorf("%w; the encoding may be the cause: %s; %s", failure, odd, charset.Remedy))
	}
}

// refusedKey is the key of the mark that Refuse sets.
type refusedKey struct{}

// Refuse returns a failed part that the outputs of this project do not write. Benthos gives an output the parts that its processors have
// failed like all others.
func Refuse(m *service.Message) *service.Message {
	return m.WithContext(context.WithValue(m.Context(), refusedKey{}, true))
}

// Refusal returns the error of a part that Refuse has marked, else nil.
func Refusal(m *service.Message) error {
	if err := m.GetError(); err != nil && m.Context().Value(refusedKey{}) != nil {
		return err
	}
	return nil
}
