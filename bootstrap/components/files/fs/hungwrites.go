package fs

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/plugins/component"
)

// hungWrites are the calls that the producers of a process have left behind. To the next master, such a call is the write of a frozen
// master, which the fence keeps out. The fence does not order the writes of one term, so this process refuses to use the folder until the
// call has returned.
type hungWrites struct {
	mu       sync.Mutex
	byFolder map[string][]*call // guarded by mu
}

func newHungWrites() *hungWrites { return &hungWrites{byFolder: map[string][]*call{}} }

func (h *hungWrites) add(folder string, c *call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byFolder[folder] = append(h.byFolder[folder], c)
}

// check returns an error while a call hangs in the folder.
func (h *hungWrites) check(folder string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byFolder[folder] = slices.DeleteFunc(h.byFolder[folder], (*call).returned); len(h.byFolder[folder]) > 0 {
		return fmt.Errorf("%w: an earlier write to %s still hangs; if the share works again, restart the node", errHung, folder)
	}
	return nil
}

// await is check, but first waits for the calls until ctx ends. Failing at once would use up the retries of every waiting message.
func (h *hungWrites) await(ctx context.Context, folder string) error {
	h.mu.Lock()
	calls := slices.Clone(h.byFolder[folder])
	h.mu.Unlock()
	for _, c := range calls {
		select {
		case <-c.done:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errHung, ctx.Err())
		}
	}
	return h.check(folder)
}

// produce returns soon after ctx has ended, even if write hangs. write gets copies of the parts, because it may outlive the call.
func (h *hungWrites) produce(ctx context.Context, folder string, group []component.Write, write func(context.Context, []component.Write) []error) []error {
	copies := slices.Clone(group)
	for i := range copies {
		copies[i].Parts = make([]*component.Message, len(group[i].Parts))
		for j, part := range group[i].Parts {
			copies[i].Parts[j] = new(*part)
		}
	}
	var results []error
	c := beginCall(func() (_ *component.Delivery, err error) {
		results = write(ctx, copies)
		return nil, err
	})
	if !c.wait(ctx) {
		h.add(folder, c)
		return slices.Repeat([]error{fmt.Errorf("%w: %w", errHung, ctx.Err())}, len(group))
	}
	if c.err != nil {
		return slices.Repeat([]error{c.err}, len(group))
	}
	for i := range group {
		for j, part := range group[i].Parts {
			part.Answer = copies[i].Parts[j].Answer
		}
	}
	return results
}

// close calls closeProducer, in the background if that would wait for a hung call.
func (h *hungWrites) close(folder string, closeProducer func() error) error {
	if h.check(folder) == nil {
		return closeProducer()
	}
	h.add(folder, beginCall(func() (*component.Delivery, error) { return nil, closeProducer() }))
	return errHung
}
