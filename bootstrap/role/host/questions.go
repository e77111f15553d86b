package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Ask sends a request to the host of another node over the mirror's connection, and returns the response of its Options.Answer.
func (l *MirrorLink) Ask(ctx context.Context, nodeID string, question []byte) ([]byte, error) {
	if !l.opt.Mirror {
		return nil, ErrNoMirror
	}
	plugin, up := l.Plugin()
	if !up {
		return nil, errors.New(l.name() + " is down")
	}
	courier, ok := plugin.(contract.Courier)
	if !ok {
		return nil, fmt.Errorf("%w that carries questions", ErrNoMirror)
	}
	answer, err := courier.Ask(ctx, nodeID, question)
	if errors.Is(err, contract.ErrNotServed) {
		return nil, fmt.Errorf("%w that carries questions: a plugin of a mirror is older than this bootstrap", ErrNoMirror)
	}
	return answer, err
}

// answerNodes answers the questions of other nodes until ctx ends.
func (l *MirrorLink) answerNodes(ctx context.Context, plugin contract.CacheSync) {
	if courier, serves := plugin.(contract.Courier); serves && l.opt.Answer != nil {
		l.resubscribe(ctx, "what other nodes ask", func() error { return courier.Questions(ctx, l.opt.Answer) })
	}
}
