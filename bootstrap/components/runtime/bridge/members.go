package bridge

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Member is a producer in the list of one with Spec.HasMembers.
type Member struct {
	ports.Producer
	// Type is the type of the component.
	Type string
}

// ProducerOf returns the port of a producer with Spec.HasMembers. It takes over the members.
func (in *Instance) ProducerOf(members []Member) ports.Producer { return &group{port{in}, members} }

// group is a producer together with its members. It is safe for concurrent use.
type group struct {
	port
	members []Member
}

// Open opens all or none.
func (g *group) Open(ctx context.Context) error {
	if err := g.port.Open(ctx); err != nil {
		return err
	}
	for i, member := range g.members {
		if err := member.Open(ctx); err != nil {
			return errors.Join(err, g.closeWith(ctx, g.members[:i]))
		}
	}
	return nil
}

// Close implements ports.Producer.
func (g *group) Close(ctx context.Context) error { return g.closeWith(ctx, g.members) }

func (g *group) closeWith(ctx context.Context, members []Member) error {
	errs := []error{g.port.Close(ctx)}
	for _, member := range members {
		errs = append(errs, member.Close(ctx))
	}
	return errors.Join(errs...)
}

// Idempotent implements ports.Producer.
func (g *group) Idempotent() bool {
	return g.capabilities().RemovesDuplicates && !slices.ContainsFunc(g.members, func(member Member) bool { return !member.Idempotent() })
}

// Unconnected returns why there is no connection, or nil.
func (g *group) Unconnected() error {
	errs := []error{g.port.Unconnected()}
	for _, member := range g.members {
		errs = append(errs, member.Producer.Unconnected())
	}
	return errors.Join(errs...)
}

// Produce implements ports.Producer. The receipts stay with the parts as long as the message stays with its worker.
func (g *group) Produce(ctx context.Context, batch ports.Batch) error {
	exposed := 0
	if batch.Meta(ports.MetaPossibleDuplicate) == "true" {
		exposed = len(g.members)
	}
	receipts, err := message.Records(g, batch, func() *component.Receipt { return &component.Receipt{Exposed: exposed} })
	if err != nil {
		return err
	}
	messages, _ := message.Lend(batch, message.WritesNowhere) // Records has checked the batch
	call := &groupCall{group: g, batch: batch}
	err = g.in.Write(context.WithValue(ctx, groupCallKey{g.in}, call), messages, func(part *component.Message) {
		part.Receipt, call.keys = receipts[part.Origin], append(call.keys, part.Key)
	})
	if err == nil {
		return call.unanswered
	}
	parts, named := errors.AsType[*component.PartErrors](err)
	if !named {
		return withReceipts(err, receipts...)
	}
	for i := range receipts {
		if reason := parts.Failed[i]; reason != nil {
			parts.Failed[i] = withReceipts(reason, receipts[i])
		}
	}
	return err
}

// withReceipts marks the refusal of parts that a member has accepted.
func withReceipts(err error, receipts ...*component.Receipt) error {
	if component.IsContent(err) && slices.ContainsFunc(receipts, func(receipt *component.Receipt) bool { return receipt.Accepted > 0 }) {
		return &partlyDeliveredError{err}
	}
	return err
}

type partlyDeliveredError struct{ error }

func (e *partlyDeliveredError) Unwrap() error { return e.error }

// PartlyDelivered makes the engine mark an operator's retry as a possible duplicate.
func (*partlyDeliveredError) PartlyDelivered() bool { return true }

type groupCallKey struct{ in *Instance }

// groupCall is one call of group.Produce.
type groupCall struct {
	group *group
	batch ports.Batch
	// keys are those of the parts.
	keys []string
	// unanswered is the ErrNobodyWaits of a member. The engine would end the message at once, so it is held back until all have it.
	unanswered error
}

func (h *host) Members() (members []component.Member) {
	if call, found := h.ctx.Value(groupCallKey{h.in}).(*groupCall); found {
		for _, member := range call.group.members {
			members = append(members, calledMember{call, member})
		}
	}
	return members
}

// calledMember implements component.Member.
type calledMember struct {
	*groupCall
	member Member
}

func (m calledMember) Type() string { return m.member.Type }

func (m calledMember) RemovesDuplicates() bool { return m.member.Idempotent() }

func (m calledMember) Produce(ctx context.Context, parts []*component.Message) error {
	if len(parts) == 0 {
		return nil
	}
	batch, err := m.batchOf(parts) //nolint:contextcheck // parts have contexts of their own
	if err != nil {
		return err
	}
	if err = m.member.Produce(ctx, batch); errors.Is(err, ports.ErrNobodyWaits) {
		m.unanswered = err
		return nil
	}
	return err
}

// batchOf returns the engine's messages for some parts of the call, so that they keep their parsed content, stream and place.
func (c *groupCall) batchOf(parts []*component.Message) (ports.Batch, error) {
	removed, suffixes := map[int][]ports.Batch{}, make([]string, 0, len(parts))
	for i, key := range c.keys {
		if next := len(suffixes); next < len(parts) && parts[next] != nil && parts[next].Origin == i && strings.HasPrefix(parts[next].Key, key) {
			suffixes = append(suffixes, parts[next].Key[len(key):])
		} else {
			removed[i] = nil
		}
	}
	if len(suffixes) < len(parts) {
		return nil, c.group.misuse("passed a member a part that is not of this call, is out of order or has a replaced key")
	}
	own, _ := message.Own(c.batch.Copy()) // Records has checked the batch
	if len(removed) > 0 {
		own.Replace(removed)
	}
	if parts[0].PossibleDuplicate {
		own.SetMeta(ports.MetaPossibleDuplicate, "true")
	} else if own.Meta(ports.MetaPossibleDuplicate) != "" {
		own.RemoveMeta(ports.MetaPossibleDuplicate)
	}
	own.ExtendKeys(suffixes)
	return own, nil
}
