package adapter

import (
	"context"
	"errors"
)

// ErrInDoubt matches the error of an action during whose commit this node has stopped leading. The next master may have its change.
var ErrInDoubt = errors.New("the next master may have the change")

// inDoubt makes an error match ErrInDoubt, and keeps its text.
type inDoubt struct{ error }

func (e inDoubt) Unwrap() []error { return []error{e.error, ErrInDoubt} }

// Supervision binds an action on a message to what its operator has seen, and reports its real end. Each field may be nil.
type Supervision struct {
	// Check is called before the action, while nothing but its worker can change the message. Its error refuses the message.
	Check func(id string) error
	// UnderWay is called for a message that continues after the caller has stopped waiting. await returns its end, or RetryUnderWay if its
	// context ends first.
	UnderWay func(id string, await func(context.Context) (Outcome, error))
}

func (s Supervision) check(id string) error {
	if s.Check == nil {
		return nil
	}
	return s.Check(id)
}

// continues reports an action that has not ended yet. result is called when ended is closed.
func (s Supervision) continues(id string, ended <-chan struct{}, result func() (Outcome, error)) {
	if s.UnderWay == nil {
		return
	}
	s.UnderWay(id, func(ctx context.Context) (Outcome, error) {
		select {
		case <-ended:
			return result()
		case <-ctx.Done():
			return Outcome{State: RetryUnderWay}, nil
		}
	})
}

// await is order.await.
func (s Supervision) await(ctx context.Context, id string, o *order, refused <-chan error) (Outcome, error) {
	outcome, err := o.await(ctx, refused)
	if outcome.State == RetryUnderWay && !o.inLine && s.UnderWay != nil {
		s.UnderWay(id, func(ctx context.Context) (Outcome, error) { return o.await(ctx, refused) })
	}
	return outcome, err
}
