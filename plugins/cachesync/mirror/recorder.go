package mirror

import (
	"context"
	"sync"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// recorder implements cachesync.Recorder through the host. The host sees each new in-sync set in the mirror's state, has the election's
// voters store it, and confirms that.
type recorder struct {
	mu      sync.Mutex    // guards what follows
	term    cluster.Term  // of the last set that is known to be recorded
	version uint64        // of that set
	more    chan struct{} // closed and replaced when a later one is
}

func newRecorder() *recorder { return &recorder{more: make(chan struct{})} }

// Record waits until the host confirms that this set, or a later one of its term, is recorded.
func (r *recorder) Record(ctx context.Context, record cachesync.Record) error {
	for {
		r.mu.Lock()
		recorded, more := r.term == record.Term && r.version >= record.Version, r.more
		r.mu.Unlock()
		if recorded {
			return nil
		}
		select {
		case <-more:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// recorded handles a confirmation from the host. Confirmations may be repeated or late.
func (r *recorder) recorded(term cluster.Term, version uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term.Less(r.term) || term == r.term && version <= r.version {
		return
	}
	r.term, r.version = term, version
	close(r.more)
	r.more = make(chan struct{})
}

// Recorded implements contract.SetRecorder.
func (m *mirror) Recorded(_ context.Context, term contract.Term, version uint64) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	if r.recorder != nil {
		r.recorder.recorded(term, version)
	}
	return nil
}
