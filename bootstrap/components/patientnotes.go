package components

import (
	"context"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
)

// reasonNoter keeps the reason of an HTTP receiver, which a hider removes from the error, as a note in the history of the message. Only
// operators can read that. A nil reasonNoter keeps nothing.
type reasonNoter struct {
	step        string
	hide        hider
	hideSecrets func(string) string
	// last is the last note, which the retries of a message do not repeat.
	last atomic.Pointer[reasonNote]
}

type reasonNote struct{ messageID, text string }

func (b builder) noterOf(s *steptree.Step) *reasonNoter {
	if s.Type != typeHTTP && s.Type != "http_client" {
		return nil
	}
	hide := b.hiderOf(s)
	if hide == nil {
		return nil
	}
	return &reasonNoter{step: s.ID, hide: hide, hideSecrets: b.secrets.Hide}
}

// note records a failure of a batch, which may be nil.
func (n *reasonNoter) note(ctx context.Context, batch ports.Batch, failure error) {
	if n == nil || failure == nil {
		return
	}
	annotate, text := ports.CallOf(ctx).Annotate, n.hideSecrets(failure.Error())
	if annotate == nil || n.hide(text) == text {
		return
	}
	note := reasonNote{batch.Meta(ports.MetaMessageID), "the complete error of " + n.step + ": " + text}
	if last := n.last.Swap(&note); last == nil || *last != note {
		annotate(note.messageID, note.text)
	}
}
