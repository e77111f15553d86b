package bridge

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// prefetching is a service that can implement a ports.Prefetcher. Prefetch gets the only part of each message.
type prefetching interface {
	Prefetches() bool
	Prefetch(ctx context.Context, parts []*component.Message) [][]byte
}

// Prefetcher implements ports.Service.
func (s *Service) Prefetcher() ports.Prefetcher {
	step, can := s.step.(prefetching)
	if !can || !step.Prefetches() {
		return nil
	}
	return func(ctx context.Context, batches []ports.Batch) [][]byte {
		if !s.open.Load() {
			return nil
		}
		return step.Prefetch(ctx, s.exportSound(batches))
	}
}

// exportSound returns the part of each batch, up to the first that has failed, which the service may have to skip.
func (s *Service) exportSound(batches []ports.Batch) (parts []*component.Message) {
	for _, batch := range batches {
		own, err := message.Own(batch.Copy())
		if err != nil {
			break
		}
		given := own.MessagesFor(s.writes())
		exported, err := s.exportAll(ports.Attempt{}, given, nil, 1)
		if err != nil || given[0].GetError() != nil {
			break
		}
		parts = append(parts, exported[0])
	}
	return parts
}
