package message_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestContentIsUnreadableUntilItChanges(t *testing.T) {
	for _, content := range []string{"", "2,b,c"} {
		part := service.NewMessage([]byte(content))
		batch := message.NewBatch(service.MessageBatch{part})
		if err := batch.Unreadable(); err != nil {
			t.Errorf("%q without a mark: %v", content, err)
		}
		part.MetaSetMut(message.MetaUnreadable, message.UnreadableMark([]byte(content), errors.New("too many cells")))
		if err := batch.Unreadable(); !component.IsContent(err) || !strings.HasPrefix(err.Error(), "too many cells; correct") {
			t.Errorf("%q with a mark: %v", content, err)
		}
		part.SetBytes([]byte(`{"id":"2"}`))
		if err := batch.Unreadable(); err != nil {
			t.Errorf("%q after a correction: %v", content, err)
		}
	}
}
