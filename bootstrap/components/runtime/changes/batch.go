package changes

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// returnPause is how long a change waits after the engine has returned it.
const returnPause = time.Second

// batch hands out pending changes until the mirror has all. They have different keys, so their order does not matter.
type batch struct {
	workflow string
	changes  []baseline.Change
	parts    []*component.Message
	// saved is set once the mirror has the changes as pending.
	saved bool
	// sent counts the first changes, which have been handed out, and accepted those that the mirror has.
	sent, accepted int
	// settled gets the result of each delivery. It has room for all.
	settled chan settlement
}

type settlement struct {
	index int
	// again is zero unless the delivery has been returned.
	again time.Time
}

func newBatch(workflow string, changes []baseline.Change, parts []*component.Message) *batch {
	return &batch{workflow: workflow, changes: changes, parts: parts, settled: make(chan settlement, len(changes))}
}

// next returns nil when all changes have been accepted.
func (b *batch) next(ctx context.Context) (*component.Delivery, error) {
	if b.sent < len(b.changes) {
		b.sent++
		return b.delivery(b.sent - 1), nil
	}
	for ; b.accepted < len(b.changes); b.accepted++ {
		select {
		case s := <-b.settled:
			if s.again.IsZero() {
				continue
			}
			if wait.Sleep(ctx, time.Until(s.again)) {
				return b.delivery(s.index), nil
			}
			b.settled <- s
		case <-ctx.Done():
		}
		return nil, ctx.Err()
	}
	return nil, nil
}

func (b *batch) delivery(index int) *component.Delivery {
	c, part := &b.changes[index], component.NewMessage(b.parts[index].Content)
	maps.Copy(part.Metadata, b.parts[index].Metadata)
	part.Metadata[lists.MetaKind], part.Metadata[ports.MetaChangeKey] = string(c.Kind), c.Key
	part.Metadata[lists.MetaOrigin] = lists.Origin{Workflow: b.workflow, Kind: c.Kind, IsJSON: c.IsJSON, Key: c.Key}.String()
	var once sync.Once
	settled := b.settled
	return &component.Delivery{
		ID: c.ID, Parts: []*component.Message{part}, Redelivered: c.Repeats,
		Settle: func(_ context.Context, failure error) error {
			s := settlement{index: index}
			if failure != nil {
				s.again = time.Now().Add(returnPause)
			}
			once.Do(func() { settled <- s })
			return nil
		},
	}
}
