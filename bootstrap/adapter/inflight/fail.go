package inflight

// FailOrder is an operator's order to move a message to the failed-message store. The worker of the message sets all fields but Reason,
// and they may be read when Done is closed.
type FailOrder struct {
	Reason string
	// Applied says that the order has failed a step.
	Applied bool
	// Stored counts the message and its parts as the store takes them. Refused is why the worker has continued with the message instead.
	Stored  int
	Refused error
	Done    chan struct{}
}

// OrderFail passes an order to the worker of a message, and returns the effective order, which may be an earlier one. It returns nil if no
// worker or queue has the message.
func (t *Table) OrderFail(id, reason string) (order *FailOrder) {
	t.editKnown(id, func(r *row) {
		if c := r.claim; c != nil && (c.interrupt != nil || c.owner != nil) {
			c.fail.CompareAndSwap(nil, &FailOrder{Reason: reason, Done: make(chan struct{})})
			if order = c.fail.Load(); c.interrupt != nil {
				c.interrupt()
			}
		}
	})
	return order
}

// Failing returns the order to fail the message, or nil.
func (c *Claim) Failing() *FailOrder { return c.fail.Load() }

// RefuseFail ends that order. interrupt replaces the function of Carry, which the order has used.
func (c *Claim) RefuseFail(why error, interrupt func()) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	order := c.fail.Swap(nil)
	order.Refused = why
	close(order.Done)
	if c.interrupt = interrupt; c.drop.Load() != nil {
		interrupt()
	}
}
