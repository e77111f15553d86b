package queues

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues/groups"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The errors of Drop and Release.
var (
	ErrNoMember = errors.New("no queue has this member")
	ErrState    = errors.New("nothing was changed")
	// ErrUncommitted is returned if the wait for the mirror has ended first.
	ErrUncommitted = errors.New("the change has not been committed yet, and may still be")
)

// Status is the state of one queue.
type Status struct {
	// Workflow has the consumer. It is empty if there is none.
	Name, Workflow string
	// Depth counts the members, including those that are being delivered. Bytes is what they take of the Capacity.
	Depth, OpenGroups int
	Bytes, Capacity   int64
	// Oldest is when the first member arrived, or zero.
	Oldest time.Time
	// Stranded counts the members that this adapter file does not deliver, and Regrouped those whose producer has another option group.
	Stranded, Regrouped int
	// Foreign is that of Uses.
	Foreign []string
}

// IsFull reports whether the queue takes only members of open groups.
func (s *Status) IsFull() bool { return s.Capacity > 0 && s.Bytes >= s.Capacity }

// Status returns nothing before Load.
func (s *Set) Status() (all []Status) {
	if !s.isLoaded() {
		return nil
	}
	defer s.lock()()
	for _, name := range s.names() {
		q, uses := s.queue(name), s.plan[name]
		status := Status{
			Name: name, Workflow: uses.Workflow, Depth: q.Len(), OpenGroups: q.Progress().OpenGroups, Bytes: q.Size(), Capacity: uses.Reader.Capacity,
			Oldest: q.Oldest(), Foreign: uses.Foreign,
		}
		for origin, n := range q.Origins() {
			if uses.strands(origin) {
				status.Stranded += n
			} else if uses.regroups(origin) {
				status.Regrouped += n
			}
		}
		all = append(all, status)
	}
	return all
}

// find returns a nil member if no queue has it.
func (s *Set) find(id string) (*queue, *groups.Member) {
	name, key, _ := parseID(id, cluster.MemberPrefix)
	if q := s.queues[name]; q != nil {
		return q, q.Member(key)
	}
	return nil, nil
}

// Describe returns what a member waits for, and the id of the message that has written it. Both are empty if no queue has the member.
func (s *Set) Describe(id string) (reason, source string) {
	defer s.lock()()
	q, m := s.find(id)
	if m == nil {
		return "", ""
	}
	return s.describe(q, m), m.Source
}

func (s *Set) describe(q *queue, m *groups.Member) string {
	uses := s.plan[q.name]
	switch g := m.Group(); {
	case uses.strands(m.Origin):
		return "has no consumer that can deliver it"
	case g == nil:
		return "waits for workflow " + uses.Workflow
	case g.State == groups.Open:
		return fmt.Sprintf("waits in an open group of %d, until %s at the latest", len(g.Members), g.Deadline.UTC().Format(time.RFC3339))
	default:
		return "goes to workflow " + uses.Workflow + " as message " + messageID(q.name, g.Key)
	}
}

// WrittenBy returns the ids of the members that these messages have written.
func (s *Set) WrittenBy(messages []string) (ids []string) {
	wanted := make(map[string]bool, len(messages))
	for _, id := range messages {
		wanted[id] = true
	}
	defer s.lock()()
	for _, name := range s.names() {
		for _, m := range s.queue(name).All() {
			if wanted[m.Source] {
				ids = append(ids, memberID(name, m.Key))
			}
		}
	}
	return ids
}

// Peek returns the workflow that a member waits for, and its payload. That is nil if only the mirror has it.
func (s *Set) Peek(ctx context.Context, id string) (workflow string, payload []byte, _ error) {
	if err := s.awaitLoad(ctx); err != nil {
		return "", nil, err
	}
	defer s.lock()()
	q, m := s.find(id)
	if m == nil {
		return "", nil, ErrNoMember
	}
	return s.plan[q.name].Workflow, m.Payload, nil
}

// Drop removes a member that is not being delivered.
func (s *Set) Drop(ctx context.Context, id string) error {
	return s.order(ctx, id, func(q *queue, m *groups.Member) *change {
		if g := q.Withdraw(m); g != nil {
			return s.remove(q, g)
		}
		return nil
	})
}

// Release closes the open group of a member.
func (s *Set) Release(ctx context.Context, id string) error {
	return s.order(ctx, id, func(q *queue, m *groups.Member) *change {
		if g := m.Group(); g != nil && g.State == groups.Open {
			return s.record(q, q.Close(g, ports.ClosedByOperator))
		}
		return nil
	})
}

// order waits for the change that submit makes for a member. That returns nil if the state of the member allows none.
func (s *Set) order(ctx context.Context, id string, submit func(*queue, *groups.Member) *change) error {
	if err := s.awaitLoad(ctx); err != nil {
		return err
	}
	c, err := func() (*change, error) {
		defer s.lock()()
		q, m := s.find(id)
		if m == nil {
			return nil, ErrNoMember
		}
		if c := submit(q, m); c != nil {
			return c, nil
		}
		return nil, fmt.Errorf("%w: the member %s", ErrState, s.describe(q, m))
	}()
	if err != nil {
		return err
	}
	if err := s.journal.await(ctx, c); err != nil {
		return fmt.Errorf("%w: %w", ErrUncommitted, err)
	}
	return nil
}
