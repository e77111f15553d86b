package guard

import (
	"cmp"
	"encoding/json"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// checkEmbedded applies the memory limit to the strings that jq's fromjson may parse. Benthos offers no hook in that function.
func (g *Guard) checkEmbedded(m *service.Message) error {
	if g.readsText {
		content, _ := m.AsBytes() // Benthos never returns an error
		return checkStrings(content)
	}
	content, _ := m.AsStructured() // the processor reports the error
	return checkStrings(content)
}

// checkStrings checks each string separately, because a query need not keep what it has parsed.
func checkStrings(value any) (err error) {
	switch value := value.(type) {
	case string:
		return checkStrings([]byte(value))
	case []byte:
		if err := message.CheckParsedSize(value); err != nil && json.Valid(value) { // JSON lines are parsed one at a time
			return err
		}
	case []any:
		for _, element := range value {
			err = cmp.Or(err, checkStrings(element))
		}
	case map[string]any:
		for _, element := range value {
			err = cmp.Or(err, checkStrings(element))
		}
	}
	return err
}
