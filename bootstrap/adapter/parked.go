package adapter

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// parkedDeliveries are the open deliveries of held messages. They are settled when an operator decides about their message, or
// their workflow stops. It is safe for concurrent use.
type parkedDeliveries struct {
	mu       sync.Mutex
	messages []*message // guarded by mu
}

func (p *parkedDeliveries) add(m *message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.parked = true
	p.messages = append(p.messages, m)
}

// remove takes the deliveries that match out, and returns them.
func (p *parkedDeliveries) remove(match func(*message) bool) (removed []*message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.messages = slices.DeleteFunc(p.messages, func(m *message) bool {
		if !match(m) {
			return false
		}
		removed = append(removed, m)
		return true
	})
	return removed
}

// take removes the deliveries of a message, and returns the function that settles them; nil if there is none.
func (p *parkedDeliveries) take(id string) func(context.Context, error) error {
	all := p.remove(func(m *message) bool { return m.id == id })
	if len(all) == 0 {
		return nil
	}
	return func(ctx context.Context, failure error) error {
		errs := make([]error, len(all))
		for i, m := range all {
			errs[i] = m.settleDelivery(ctx, failure)
		}
		return errors.Join(errs...)
	}
}

// giveBack fails the deliveries of one workflow or, with "", of all.
func (p *parkedDeliveries) giveBack(ctx context.Context, workflow string, why error) {
	for _, m := range p.remove(func(m *message) bool { return workflow == "" || m.workflow == workflow }) {
		_ = m.settleDelivery(ctx, why)
	}
}
