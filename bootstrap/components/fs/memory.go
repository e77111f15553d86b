package fs

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
)

// withMemory waits until the memory budget has room for a file, and then lets take claim and read it. If it returns nil without having
// called take, the next pass finds the file again.
func (s *scan) withMemory(ctx context.Context, entry string, found info, take func() *adapter.Delivery) *adapter.Delivery {
	began := time.Now()
	memory, err := s.config.Memory.Reserve(ctx, found.size)
	if err != nil {
		return nil
	}
	defer memory.Release()
	if memory != nil && time.Since(began) > time.Millisecond { // what was checked before the wait may have changed
		if now, err := look(s.path(entry)); err != nil || now != found || adapter.StillLeads(ctx) != nil {
			return nil
		}
	}
	delivery := take()
	if delivery != nil {
		delivery.Memory = memory.Move()
	}
	return delivery
}

// tooLarge is the reason why a file above max-size is skipped, with the remedies that would work.
func (s *scan) tooLarge(size int64) error {
	if limit := s.config.MaxMirrored; limit > 0 && size > limit {
		return fmt.Errorf("has %d bytes, max-size is %d, and the mirror takes at most %d: split it, or move it away, or set too-large",
			size, s.config.MaxSize, limit)
	}
	return fmt.Errorf("has %d bytes, max-size is %d: move it away, or raise max-size, or set too-large", size, s.config.MaxSize)
}
