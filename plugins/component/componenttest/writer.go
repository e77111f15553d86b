package componenttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// This file makes calls of services and producers, which the suite treats alike: both may write to a receiver.

// parts returns message number id as the node would pass it.
func (n *node) parts(id int, contents ...[]byte) []*component.Message {
	parts := make([]*component.Message, len(contents))
	for i, content := range contents {
		part := component.NewMessage(content)
		part.ID, part.Index, part.Total, part.Origin, part.Term = fmt.Sprint("message-", id), i, len(contents), i, n.term
		if part.Key = part.ID; len(contents) > 1 {
			part.Key = fmt.Sprint(part.ID, "/", i+1)
		}
		part.Metadata["message-id"], part.Metadata["term"] = part.ID, n.term.String()
		if n.Evaluate != nil {
			part.Evaluated = map[string]component.Evaluation{}
			for option, values := range n.Evaluate(part) {
				part.Evaluated[option] = component.Evaluation{Values: values}
			}
		}
		if n.spec.IgnoresContent && !n.spec.HasMembers {
			part.Content = nil
		}
		parts[i] = part
	}
	return parts
}

// repeated marks parts as the node does for a later attempt.
func (n *node) repeated(parts []*component.Message) []*component.Message {
	for _, part := range parts {
		part.PossibleDuplicate = !n.capabilities().RemovesDuplicates
	}
	return parts
}

func clone(parts []*component.Message) []*component.Message {
	copies := make([]*component.Message, len(parts))
	for i, part := range parts {
		copies[i] = part.Derive(bytes.Clone(part.Content))
		copies[i].Evaluated = maps.Clone(part.Evaluated)
	}
	return copies
}

// send makes one call with copies of the parts, and returns the contents that a service has made. Parts that a service has failed are
// reported like those of a producer. It may run in any goroutine.
func (n *node) send(ctx context.Context, parts []*component.Message) ([][]byte, error) {
	switch {
	case n.spec.Kind == component.KindService:
		return n.callService(ctx, parts)
	case n.spec.Responds: // a response answers a whole message, so each part gets its own sender
		return nil, component.InTurn(parts, func(part *component.Message) error { return n.callProducer(ctx, []*component.Message{part}) })
	}
	return nil, n.callProducer(ctx, parts)
}

func (n *node) callProducer(ctx context.Context, parts []*component.Message) error {
	if g, is := n.instance.(*group); is {
		g.addReceipts(parts)
	}
	given, host := clone(parts), &call{node: n, given: parts}
	producer, _ := n.instance.(component.Producer)
	return host.checkProduced(given, producer.Produce(host.in(ctx), given))
}

// checkProduced takes the copies that a producer has got, and its result.
func (c *call) checkProduced(given []*component.Message, err error) error {
	for _, part := range given {
		part.Answer = "" // the one field that a producer may set
	}
	if !reflect.DeepEqual(given, c.given) { //nolint:govet // an error that Produce has set is a change too
		return violationError("Produce has changed its parts, which the node may need for another attempt")
	}
	if err != nil {
		return err
	}
	return c.checkResponse()
}

func (n *node) callService(ctx context.Context, parts []*component.Message) ([][]byte, error) {
	given, host := clone(parts), &call{node: n, given: parts}
	shared := make([][]byte, len(given))
	for i, part := range given {
		shared[i] = part.Content
	}
	service, _ := n.instance.(component.Service)
	results, err := service.Process(host.in(ctx), given)
	for i, part := range parts {
		if !bytes.Equal(shared[i], part.Content) {
			return nil, violationError("Process has written into the Content of a part, which other messages may share")
		}
	}
	if err != nil {
		return nil, err
	}
	var contents [][]byte
	failed := map[int]error{}
	for _, result := range results {
		switch {
		case result == nil || result.Origin < 0 || result.Origin >= len(parts) || result.ID != parts[result.Origin].ID:
			return nil, violationError("Process has returned a part that is not one of its arguments, and was not made with Derive")
		case result.Err != nil:
			failed[result.Origin] = result.Err
		default:
			contents = append(contents, result.Content)
			fmt.Fprintf(&n.carried, "%s\n", result.Metadata)
		}
	}
	if len(failed) > 0 {
		return contents, &component.PartErrors{Failed: failed}
	}
	return contents, host.checkResponse()
}

// persistently sends parts until all have succeeded or one fails for good. It may run in any goroutine.
func (n *node) persistently(ctx context.Context, parts []*component.Message) (results [][]byte, err error) {
	err = n.persist(ctx, func(ctx context.Context) (err error) {
		if results, err = n.send(ctx, parts); err != nil {
			n.repeated(parts)
		}
		return err
	})
	return results, err
}

// write sends parts that must succeed.
func (n *node) write(parts []*component.Message) [][]byte {
	n.Helper()
	return n.writeUntil("a write succeeds", parts)
}

func (n *node) writeUntil(what string, parts []*component.Message) (results [][]byte) {
	n.Helper()
	err := n.await(what, func(ctx context.Context) (err error) {
		results, err = n.persistently(ctx, parts)
		return err
	})
	if err != nil {
		n.Fatalf("waited until %s, but got a failure that the node would not retry: %v", what, err)
	}
	return results
}

// failureOf returns the failure of part i in the result of a call.
func failureOf(err error, i int) error {
	if parts, is := errors.AsType[*component.PartErrors](err); is {
		return parts.Failed[i]
	}
	return err
}

// expectReceived compares what the receiver has with want. It does nothing for a service without a receiver.
func (b *bench) expectReceived(when string, want [][]byte, repeats bool) {
	b.Helper()
	if b.Received == nil {
		return
	}
	need := count(want)
	for limit := time.Now().Add(patience); ; time.Sleep(pollInterval) {
		got, err := b.Received()
		if err != nil {
			b.Fatalf("the fixture's Received failed: %v", err)
		}
		have := count(got)
		missing := slices.ContainsFunc(want, func(content []byte) bool { return have[string(content)] < need[string(content)] })
		if !b.Lags || !missing || time.Now().After(limit) {
			b.compare("the receiver "+when, got, want, repeats)
			return
		}
	}
}

// expectResults compares the results of one call of a service with the fixture's. It does nothing for a producer.
func (b *bench) expectResults(got, inputs [][]byte) {
	b.Helper()
	if b.definition.Spec.Kind != component.KindService {
		return
	}
	if b.Decode != nil {
		decoded := make([][]byte, len(got))
		for i, content := range got {
			decoded[i] = b.Decode(content)
		}
		got = decoded
	}
	if b.Merged != nil {
		b.compare("the result", got, b.Merged(inputs), false)
		return
	}
	var want [][]byte
	for _, input := range inputs {
		want = append(want, b.Result(input)...)
	}
	b.compare("the result", got, want, false)
}

// needReceived fails the check if a declared capability cannot be observed.
func (b *bench) needReceived(capability string) {
	b.Helper()
	if b.Received == nil {
		b.Fatalf("the component declares %s, so the fixture needs Received", capability)
	}
}
