package jetstream

import (
	"errors"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// unanswered has the keys of the parts that the stream may have stored without confirming them. Their repeats are marked, because an
// outage can last longer than the duplicate window.
type unanswered struct{ keys sync.Map }

func (u *unanswered) add(msg *nats.Msg) {
	u.keys.Store(msg.Header.Get(jetstream.MsgIDHeader), struct{}{})
}

func (u *unanswered) remove(msg *nats.Msg) { u.keys.Delete(msg.Header.Get(jetstream.MsgIDHeader)) }

// markRepeat is called before each attempt to publish msg.
func (u *unanswered) markRepeat(msg *nats.Msg) {
	if _, found := u.keys.Load(msg.Header.Get(jetstream.MsgIDHeader)); found {
		msg.Header.Set(HeaderPossibleDuplicate, "true")
	}
}

// codeStoreFailed is the answer of a full stream.
const codeStoreFailed jetstream.ErrorCode = 10077

// mayBeStored reports whether a publish that will be retried may have succeeded in spite of its error.
func (p *publisher) mayBeStored(err error) bool {
	if answer, is := errors.AsType[*jetstream.APIError](err); is && answer.ErrorCode == codeStoreFailed {
		return false
	}
	return p.again(err) && !errors.Is(err, jetstream.ErrNoStreamResponse)
}
