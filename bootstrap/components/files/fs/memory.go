package fs

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// withMemory waits until the memory budget has room for a file, and then lets take claim and read it. If it returns nil without having
// called take, the next pass finds the file again.
func (s *scan) withMemory(ctx context.Context, entry string, found info, take func() *component.Delivery) *component.Delivery {
	if s.config.ByReference(found.size) {
		return take()
	}
	began := time.Now()
	host := component.HostFrom(ctx)
	memory, err := host.Reserve(ctx, found.size)
	if err != nil {
		return nil
	}
	if time.Since(began) > time.Millisecond { // what was checked before the wait may have changed
		if now, err := look(s.path(entry)); err != nil || now != found || host.Leads() != nil {
			memory.Release()
			return nil
		}
	}
	delivery := take()
	if delivery == nil {
		memory.Release()
		return nil
	}
	delivery.Reservation = memory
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
