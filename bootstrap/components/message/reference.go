package message

import (
	"errors"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// MetaByReference is true in a part whose content has stayed in its source. It is a boolean, which no header of a sender can be, and it
// survives the mirror.
const MetaByReference = "understudy-stream"

// ErrByReference is the failure of such a part at a producer that needs the content.
var ErrByReference = errors.New("the message was read with stream: true, so it has no content, and this producer cannot read it from the source")

// IsByReference reports whether the content of a part has stayed in its source.
func IsByReference(m *service.Message) bool {
	value, _ := m.MetaGetMut(MetaByReference)
	marked, _ := value.(bool)
	return marked
}
