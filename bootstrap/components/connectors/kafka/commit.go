package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitInterval is the least time between commits that nothing waits for.
const commitInterval = 100 * time.Millisecond

var errRebalancing = errors.New("the consumer group is rebalancing")

// commitChanges commits the progress whenever it has changed.
func (s *session) commitChanges(ctx context.Context) error {
	for {
		select {
		case <-s.changed:
		case <-s.urgent:
		case <-ctx.Done():
			return ctx.Err()
		}
		s.committing.Lock()
		err := s.commit(context.WithoutCancel(ctx), func(p *partition) bool { return p.changed })
		s.committing.Unlock()
		switch {
		case isRefusal(err):
			return err
		case err != nil:
			s.changed.send()
		}
		select {
		case <-time.After(commitInterval):
		case <-s.urgent:
			s.changed.send()
		case <-ctx.Done():
		}
	}
}

// membership is this node's place in the group. On a master it is that of a client outside the group.
type membership struct {
	member     string
	generation int32
}

// membership must be called before the partitions for a commit are chosen. A partition is dropped before a generation begins in which
// another node has it, so the broker refuses every commit for a partition that this node has lost.
func (s *session) membership() (membership, error) {
	if !s.allNodes {
		return membership{generation: -1}, s.host.Leads()
	}
	member, generation := s.client.GroupMetadata()
	if member == "" || generation < 0 { // the broker would not check these
		return membership{}, errRebalancing
	}
	s.mu.Lock()
	expelled := slices.ContainsFunc(s.owned, func(p *partition) bool { return p.member != member })
	s.mu.Unlock()
	if expelled { // and the client has joined again, without reporting a loss
		s.abandon(errors.New("this node was removed from the consumer group"))
		return membership{}, errRebalancing
	}
	return membership{member: member, generation: generation}, nil
}

// commit commits the chosen partitions. committing is held.
func (s *session) commit(ctx context.Context, chosen func(*partition) bool) error {
	m, err := s.membership()
	topic := kmsg.OffsetCommitRequestTopic{Topic: s.topic.name, TopicID: s.topic.id}
	grants := map[*partition]int64{}
	s.mu.Lock()
	for _, p := range s.owned {
		if !chosen(p) {
			continue
		}
		offset, metadata := p.state.Encode(s.topic.id)
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.id, Offset: offset, LeaderEpoch: -1, Metadata: &metadata})
		if p.changed, grants[p] = false, p.state.Claimed(); !s.allNodes {
			grants[p] = math.MaxInt64 // the mirror records what a master has begun
		}
	}
	s.mu.Unlock()
	if len(grants) == 0 {
		return nil
	}
	if err == nil {
		err = s.sendCommit(ctx, m, topic)
	}

	s.mu.Lock()
	for p, offset := range grants {
		if err != nil {
			p.changed = true
		} else {
			p.granted = offset
		}
	}
	if !errors.Is(err, errRebalancing) {
		s.commitProblem = err
	}
	first := err == nil && !s.committed
	s.committed = s.committed || first
	s.mu.Unlock()
	if s.ready.send(); first {
		s.report(nil)
	}
	return err
}

func (s *session) sendCommit(ctx context.Context, m membership, topic kmsg.OffsetCommitRequestTopic) error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.MemberID, request.Generation, request.Topics = s.group, m.member, m.generation, append(request.Topics, topic)
	response, err := ask[*kmsg.OffsetCommitResponse](ctx, s.timeout, s.client, request)
	if err != nil {
		err = fmt.Errorf("commit the offsets of the group %s: %w", s.group, err)
		if s.allNodes && !errors.As(err, new(*kerr.Error)) {
			s.abandon(err) // the request may still arrive, and must not overwrite a later commit
		}
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return s.commitFailure(err)
}

// commitFailure explains the broker's answer to a commit.
func (s *session) commitFailure(err error) error {
	switch outsider := errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress); {
	case err == nil:
		return nil
	case outsider && s.allNodes:
		return errRebalancing
	case outsider:
		return refusal("other consumers are members of the group %s; stop them, or give this workflow its own group", s.group)
	}
	return fmt.Errorf("commit the offsets of the group %s: %w", s.group, err)
}
