// Package fanout is the producer "all", which gives each message to several producers in order.
//
// A part reaches a producer only after those before it have accepted the part. Its progress is kept with the part, so a retry resumes at
// the producer that failed. The record lasts as long as the message stays with its worker. After a takeover or an operator's retry every
// producer gets the part again, with the engine's mark.
package fanout

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Member is one of the producers.
type Member struct {
	ports.Producer
	// Type is the type of the component.
	Type string
}

// Producer is safe for concurrent use.
type Producer struct {
	members []Member
	// twins has, for each member, how many members before it have the same type.
	twins []int
}

var (
	_ ports.Producer  = (*Producer)(nil)
	_ ports.Connector = (*Producer)(nil)
)

// New takes over the members.
func New(members []Member) *Producer {
	p, seen := &Producer{members: members}, map[string]int{}
	for _, member := range members {
		p.twins = append(p.twins, seen[member.Type])
		seen[member.Type]++
	}
	return p
}

// Open opens all members or none.
func (p *Producer) Open(ctx context.Context) error {
	for i, member := range p.members {
		if err := member.Open(ctx); err != nil {
			return errors.Join(err, closeAll(ctx, p.members[:i]))
		}
	}
	return nil
}

// Close closes all members.
func (p *Producer) Close(ctx context.Context) error { return closeAll(ctx, p.members) }

func closeAll(ctx context.Context, members []Member) error {
	var errs []error
	for _, member := range members {
		errs = append(errs, member.Close(ctx))
	}
	return errors.Join(errs...)
}

// Idempotent reports whether every member removes duplicates.
func (p *Producer) Idempotent() bool { return idempotent(p.members) }

func idempotent(members []Member) bool {
	return !slices.ContainsFunc(members, func(member Member) bool { return !member.Idempotent() })
}

// Unconnected joins the reasons of the members that have no connection.
func (p *Producer) Unconnected() error {
	var errs []error
	for _, member := range p.members {
		errs = append(errs, ports.MissingConnection(member.Producer))
	}
	return errors.Join(errs...)
}

// progress is the record of one part.
type progress struct {
	// next is the index of the first member that has not accepted the part.
	next int
	// uncertain is set if that member may have the part, and would not recognize a repeat.
	uncertain bool
	// marked is set if the part was a possible duplicate before the first attempt here, so that any member may have it.
	marked bool
}

// Produce gives each member the parts that it still lacks. A part that a member refuses goes no further. Any other failure ends the
// attempt for all parts, so that none overtakes another.
func (p *Producer) Produce(ctx context.Context, batch ports.Batch) error {
	marked := batch.Meta(ports.MetaPossibleDuplicate) == "true"
	records, err := message.Records(p, batch, func() *progress { return &progress{marked: marked} })
	if err != nil {
		return err
	}
	a := attempt{Producer: p, batch: batch, records: records, failed: map[int]error{}}
	for index := range p.members {
		stuck := a.produceTo(ctx, index)
		if errors.Is(stuck, ports.ErrFenced) || errors.Is(stuck, ports.ErrGateShut) {
			return stuck
		}
		if stuck != nil {
			return a.failRest(stuck)
		}
	}
	if len(a.failed) == 0 {
		return a.unanswered
	}
	return a.result()
}
