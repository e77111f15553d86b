package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// wrongLastSequence is the code of the servers' refusal of a message that does not follow the last one.
const wrongLastSequence = 10071

// Check implements elector.MirrorChecker: it asks the servers whether they can keep the mirror, if the properties want that. The mirror need not
// be configured.
func (m *Mirror) Check(ctx context.Context, from contract.MirrorConfig) error {
	v, _ := property.Read([]contract.Property{property.Find("nats.mirror")}, from.Properties) // The host has looked for faults.
	if !v.Bool("nats.mirror") {
		return nil
	}
	c, err := readConfig(from)
	if err != nil {
		return err
	}
	s, err := m.open(c, fmt.Sprintf("understudy check %s %s", from.Cluster, from.NodeID), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, err := s.end(ctx)
	if err != nil {
		return fmt.Errorf("nats.mirror: %w", err)
	}
	// This cannot be stored. That the servers say so shows that this node may write.
	err = s.store(ctx, &streamlog.Frame{After: found.Sequence + 1<<40, Term: cluster.Term{Number: 1, Node: "check"}})
	var refusal *jetstream.APIError
	if errors.As(err, &refusal) && refusal.ErrorCode == wrongLastSequence {
		return nil
	}
	return fmt.Errorf("nats.mirror: the login cannot write to the subject %s of the stream %s: %w", c.subject, c.stream, err)
}
