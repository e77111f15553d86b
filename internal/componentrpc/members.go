package componentrpc

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// The members of a producer stay in the node, and the plugin calls them there.

// remoteMember is a member as the plugin sees it.
type remoteMember struct {
	host      *remoteHost
	index     int
	described *componentv1.Member
}

func (m remoteMember) Type() string            { return m.described.GetType() }
func (m remoteMember) RemovesDuplicates() bool { return m.described.GetRemovesDuplicates() }

func (m remoteMember) Produce(ctx context.Context, parts []*component.Message) error {
	encoded, err := encodeParts(parts)
	if err == nil {
		forward := &componentv1.Forward{Member: uint32(m.index), Parts: encoded}
		_, err = m.host.ask(ctx, &componentv1.Call{Method: &componentv1.Call_Forward{Forward: forward}})
	}
	return err
}

// forwarder serves the calls of members during one call of the node.
type forwarder struct {
	// call is the context of that call. Members need its values.
	call    context.Context
	members []component.Member
	// turn holds a token while a member is called, and for good after end.
	turn chan struct{}
}

var errNoMember = errors.New("the producer has called a member that it does not have, two at once, or one after Produce has returned")

func (f *forwarder) describe() (described []*componentv1.Member) {
	for _, member := range f.members {
		described = append(described, &componentv1.Member{Type: member.Type(), RemovesDuplicates: member.RemovesDuplicates()})
	}
	return described
}

//nolint:contextcheck // the member needs the values of the call, and ctx ends it too
func (f *forwarder) forward(ctx context.Context, request *componentv1.Forward) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	default:
		return errNoMember
	}
	if uint64(request.GetMember()) >= uint64(len(f.members)) {
		return errNoMember
	}
	running, cancel := context.WithCancel(f.call)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return protect(discard, func() error {
		return f.members[request.GetMember()].Produce(running, decodeParts(request.GetParts()))
	})
}

// end waits for a member that still writes, as it may after a crash of the plugin. That write must not overlap the next attempt.
func (f *forwarder) end() { f.turn <- struct{}{} }

func encodeReceipt(receipt *component.Receipt) *componentv1.Receipt {
	if receipt == nil {
		return nil
	}
	return &componentv1.Receipt{Accepted: uint32(receipt.Accepted), Exposed: uint32(receipt.Exposed)}
}

func decodeReceipt(receipt *componentv1.Receipt) *component.Receipt {
	if receipt == nil {
		return nil
	}
	return &component.Receipt{Accepted: int(receipt.GetAccepted()), Exposed: int(receipt.GetExposed())}
}

// updateReceipts copies the receipts of an answer to the parts. Without one, any of so many members may have the part.
func updateReceipts(parts []*component.Message, answered []*componentv1.Receipt, members int) {
	for i, part := range parts {
		switch {
		case part.Receipt == nil:
		case i < len(answered):
			*part.Receipt = *decodeReceipt(answered[i])
		default:
			part.Receipt.Exposed = members
		}
	}
}
