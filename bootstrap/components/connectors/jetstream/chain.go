package jetstream

import (
	"context"
	"maps"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// chain publishes the parts that follow a published one in one round trip, and returns the results of those that the stream may have.
//
// Each has the condition that the one before it is the last of the stream, so none can overtake a part that is refused. Another writer
// breaks the chain too. The next part is then published alone, which reports its failure if it has one, and the next chain is shorter.
//
// There are no chains in a cluster. A replicated stream records the id of a message before it checks this condition, so it would not
// accept the second attempt; and any stream there can become replicated.
func (p *publisher) chain(ctx context.Context, previous outgoing, parts []outgoing) (results []error) {
	if !p.config.Groups || len(parts) == 0 || !p.remembers.Load() {
		return nil
	}
	stream, err := p.bind(ctx)
	if err != nil {
		return nil
	}
	info, fence := stream.CachedInfo(), p.fence
	if info.Cluster != nil && (info.Cluster.Name != "" || info.Cluster.RaftGroup != "") {
		return nil
	}
	options := []jetstream.PublishOpt{jetstream.WithExpectStream(info.Config.Name), jetstream.WithRetryAttempts(0)}
	fence.mu.Lock() // also without a fence, because concurrent chains would break each other
	defer fence.mu.Unlock()
	if term := previous.part.Term.String(); fence.subject != "" && term != "" {
		if fence.term != term || fence.sequence == 0 || info.Config.MaxMsgs > 0 || info.Config.MaxBytes > 0 { // a chain could push the term out of the stream
			return nil
		}
		options = append(options, jetstream.WithExpectLastSequenceForSubject(fence.sequence, fence.subject))
	}
	ctx, done := p.conn.while(ctx)
	defer done()
	answers := p.sendChain(ctx, previous, parts[:min(len(parts), 2*int(p.chained.Load())+1)], options)
	confirmed := 0
	for _, answer := range answers {
		select {
		case ack := <-answer.Ok():
			p.confirm(parts[confirmed].part, parts[confirmed].msg, ack)
			confirmed, results = confirmed+1, append(results, nil)
			continue
		case err = <-answer.Err():
		case <-ctx.Done():
			err = ctx.Err()
		}
		if p.mayBeStored(err) { // otherwise the stream has refused this part, and so all that follow it
			for _, sent := range parts[confirmed:len(answers)] {
				results = append(results, p.wrap("produce", sent.msg.Subject, orCause(ctx, err)))
			}
		}
		p.chained.Store(0)
		break
	}
	p.chained.Store(max(p.chained.Load(), int64(confirmed)))
	return results
}

// sendChain stops at the first part that cannot be sent.
func (p *publisher) sendChain(ctx context.Context, previous outgoing, parts []outgoing, options []jetstream.PublishOpt) (answers []jetstream.PubAckFuture) {
	for _, next := range parts {
		if ctx.Err() != nil || previous.part.ID == "" || next.part.ID == "" || next.msg.Subject == p.fence.subject {
			break
		}
		msg := &nats.Msg{Subject: next.msg.Subject, Header: maps.Clone(next.msg.Header), Data: next.msg.Data}
		msg.Header.Set(jetstream.ExpectedLastMsgIDHeader, previous.msg.Header.Get(jetstream.MsgIDHeader))
		answer, err := p.conn.current.Load().js.PublishMsgAsync(msg, options...)
		if err != nil {
			break
		}
		answers, previous = append(answers, answer), next
	}
	return answers
}
