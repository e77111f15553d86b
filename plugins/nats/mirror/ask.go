package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/connection"
)

// The hosts ask each other over the same servers.

var _ contract.Courier = (*Mirror)(nil)

// The headers of questions and answers between hosts.
const (
	askerHeader   = "Understudy-Node"
	refusalHeader = "Understudy-Refusal"
)

// Ask implements contract.Courier.
func (m *Mirror) Ask(ctx context.Context, nodeID string, question []byte) ([]byte, error) {
	r, err := m.configured()
	if err != nil {
		return nil, err
	}
	answer, err := r.stream.ask(ctx, nodeID, question)
	if err != nil {
		return nil, fmt.Errorf("ask node %s: %w", nodeID, err)
	}
	return answer, nil
}

// Questions implements contract.Courier.
func (m *Mirror) Questions(ctx context.Context, answer contract.Answer) error {
	r, err := m.configured()
	if err != nil {
		return err
	}
	return r.stream.questions(ctx, answer)
}

func (s *server) asking(node string) string { return s.config.questions + "." + connection.Token(node) }

// ask implements stream.
func (s *server) ask(ctx context.Context, node string, question []byte) ([]byte, error) {
	var answer *nats.Msg
	err := s.conn.Do(ctx, func(ctx context.Context) (err error) {
		answer, err = s.conn.NATS().RequestMsgWithContext(ctx, &nats.Msg{Subject: s.asking(node), Header: nats.Header{askerHeader: {s.config.node}}, Data: question})
		return err
	})
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return nil, errors.New("it is not connected to the NATS servers")
	case err != nil:
		return nil, err
	case answer.Header.Get(refusalHeader) != "":
		return nil, errors.New(answer.Header.Get(refusalHeader))
	}
	return answer.Data, nil
}

// questions implements stream. Only nodes of the same cluster may send commands, and their login identifies them.
func (s *server) questions(ctx context.Context, answer contract.Answer) error {
	defer s.answering.Wait()
	return s.conn.Subscribe(ctx, s.asking(s.config.node), func(m *nats.Msg) {
		s.answering.Go(func() {
			reply := nats.NewMsg(m.Reply)
			if !s.conn.NATS().AuthRequired() {
				reply.Header.Set(refusalHeader, "it takes no orders from other nodes, because without a login for the NATS servers anybody could give them")
			} else if reply.Data = answer(ctx, m.Header.Get(askerHeader), m.Data); reply.Data == nil {
				reply.Header.Set(refusalHeader, "its host did not answer")
			}
			if err := m.RespondMsg(reply); errors.Is(err, nats.ErrMaxPayload) {
				reply.Data = nil
				reply.Header.Set(refusalHeader, "the answer is larger than max_payload of the NATS servers")
				err = m.RespondMsg(reply)
				s.log.Debug("an answer for another node was too large", "error", err)
			}
		})
	})
}
