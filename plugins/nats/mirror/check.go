package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go"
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
	s, err := newServer(c, fmt.Sprintf("understudy check %s %s", from.Cluster, from.NodeID), slog.New(slog.DiscardHandler)) //nolint:contextcheck // the connection lasts until it is closed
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
	// This frame cannot be stored. A refusal for its sequence, not for a permission, shows that this node may write.
	err = s.store(ctx, &streamlog.Frame{After: found.Sequence + 1<<40, Term: cluster.Term{Number: 1, Node: "check"}})
	var refusal *jetstream.APIError
	if !errors.As(err, &refusal) || refusal.ErrorCode != wrongLastSequence {
		return fmt.Errorf("nats.mirror: the login cannot write to the subject %s of the stream %s: %w", c.subject, c.stream, err)
	}
	return s.checkRights(ctx)
}

// checkRights sends invalid requests to the subjects by which the stream is read and purged. They change nothing, and some get no answer. But
// the complaint about a missing right arrives before the answer to a flush.
func (s *server) checkRights(ctx context.Context) error {
	nc, name := s.conn.NATS(), s.config.stream
	for _, probe := range []struct{ what, subject, body string }{
		{"read", "CONSUMER.CREATE." + name + ".check", `{"stream_name":"another"}`},
		{"read", "CONSUMER.MSG.NEXT." + name + ".check", `{"batch":1,"no_wait":true}`},
		// seq and keep exclude each other, and no message has this subject.
		{"purge", "STREAM.PURGE." + name, fmt.Sprintf(`{"filter":%q,"seq":2,"keep":1}`, s.config.subject+".none")},
	} {
		err := errors.Join(nc.PublishRequest(jetstream.DefaultAPIPrefix+probe.subject, nc.NewInbox(), []byte(probe.body)), nc.FlushWithContext(ctx))
		if last := nc.LastError(); errors.Is(last, nats.ErrPermissionViolation) {
			err = last
		}
		if err != nil {
			return fmt.Errorf("nats.mirror: the login cannot %s the stream %s: %w", probe.what, name, err)
		}
	}
	return nil
}
