package message

import (
	"fmt"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/charset"
)

// remedy is what helps against texts in other encodings.
const remedy = "set charset on the consumer, or put the service charset before this one"

// Unparsed returns a bit for each of the first 64 parts whose content has not been parsed yet, for ExplainTexts.
func Unparsed(messages service.MessageBatch) (parts uint64) {
	for i, m := range messages[:min(len(messages), 64)] {
		if !m.HasStructured() {
			parts |= 1 << i
		}
	}
	return parts
}

// ExplainTexts adds to the failures of a service what is odd about the encoding of the text that it was given. JSON in another encoding
// than UTF-8 becomes a failure, too, although Benthos reads it: letters would silently turn into U+FFFD. unparsed is the result of
// Unparsed before the service ran.
func ExplainTexts(given service.MessageBatch, unparsed uint64, results []service.MessageBatch) {
	for _, batch := range results {
		for _, made := range batch {
			i := origin(made, len(given))
			if i < 0 || i >= len(given) {
				continue
			}
			m, failure := given[i], made.GetError()
			garbled := i < 64 && unparsed&(1<<i) != 0 && m.HasStructured()
			if garbled {
				content, err := m.AsBytes()
				garbled = err == nil && !utf8.Valid(content)
			}
			if failure == nil && !garbled {
				continue
			}
			switch odd := describe(m); {
			case odd == "":
			case failure == nil:
				made.SetError(fmt.Errorf("the text cannot be read as JSON: %s; %s", odd, remedy))
			default:
				made.SetError(fmt.Errorf("%w; the text is odd: %s; %s", failure, odd, remedy))
			}
		}
	}
}

func describe(m *service.Message) string {
	content, err := m.AsBytes()
	if err != nil {
		return ""
	}
	return charset.Describe(content)
}
