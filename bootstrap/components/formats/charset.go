package formats

import (
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/charset"
)

// metaCharset says which encoding a text was in.
const metaCharset = "charset"

func charsetSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Summary("Converts text from one character encoding to another.").Fields(
		service.NewStringField("from").Default(charset.Auto).
			Description("The encoding of the content, with the same values as `charset` of the `fs` consumer."),
		service.NewStringField("fallback").Default("").
			Description("With `auto`, the encoding of a text that is not recognized."),
		service.NewStringField("to").Default("utf-8").Description("The encoding of the result."),
	)
}

func newCharset(parsed *service.ParsedConfig, _ *service.Resources) (service.Processor, error) {
	from, err := parsed.FieldString("from")
	if err != nil {
		return nil, err
	}
	fallback, err := parsed.FieldString("fallback")
	if err != nil {
		return nil, err
	}
	to, err := parsed.FieldString("to")
	if err != nil {
		return nil, err
	}
	decoder, err := charset.NewDecoder(from, fallback)
	if err != nil {
		return nil, err
	}
	encoder, err := charset.NewEncoder(to)
	if err != nil {
		return nil, err
	}
	return processor(func(m *service.Message) (service.MessageBatch, error) {
		content, err := m.AsBytes()
		if err != nil {
			return nil, err
		}
		text, was, err := decoder.Decode(content)
		if err != nil {
			return nil, fmt.Errorf("the text cannot be converted: %w", err)
		}
		if text, err = encoder.Encode(text); err != nil {
			return nil, fmt.Errorf("the text cannot be converted: %w", err)
		}
		m.SetBytes(text)
		m.MetaSetMut(metaCharset, was)
		return service.MessageBatch{m}, nil
	}), nil
}
