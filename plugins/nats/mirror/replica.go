package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

const (
	// requestTimeout is how long the servers may take for an answer.
	requestTimeout = 3 * time.Second
	// retryMax bounds the pause between two attempts, which grows from retryFirst.
	retryFirst, retryMax = 20 * time.Millisecond, time.Second
)

// replica is this node's copy of the table of messages in flight. As a standby it reads the stream (read.go). It claims a term (lead.go), and then
// takes the host's changes (commit.go) and writes them to the stream (write.go).
type replica struct {
	config config
	log    *slog.Logger
	stream stream

	life    context.Context // ends with close
	stop    context.CancelFunc
	running sync.WaitGroup
	// written is filled when there is something to write, reread when there is a reason to read again. Both have capacity 1.
	written, reread chan struct{}

	leading sync.Mutex // is held while a term is claimed

	mu sync.Mutex // guards the fields below
	// Exactly one of reader and writer is not nil.
	reader *streamlog.Reader
	writer *streamlog.Writer
	// created is the creation time of the stream that they work on; zero before it is found.
	created time.Time
	// ready is set while the reader is attached, once it has read everything that the stream had when it attached.
	ready bool
	// follows: another change follows the last one at once, and is to be stored together with it.
	follows bool
	// waiting are the changes of the writer that are not settled, in the order of the log.
	waiting []waiting
	// fault is why the servers cannot be used, for people; full: they have no room.
	fault string
	full  bool
	// jam tracks how long the non-destructive steps in room.go have failed to free space.
	jam jam
	// refusedBy is a later term that was found in the stream.
	refusedBy cluster.Term
	// progressed is closed at the next change of any kind, roleChanged when the role or the readiness changes; nil if no goroutine waits.
	progressed, roleChanged chan struct{}
}

func newReplica(c config, log *slog.Logger) *replica {
	r := &replica{config: c, log: log, written: make(chan struct{}, 1), reread: make(chan struct{}, 1), reader: streamlog.NewReader(c.limits)}
	r.life, r.stop = context.WithCancel(context.Background())
	return r
}

func (r *replica) start() {
	r.running.Go(r.read)
	r.running.Go(r.write)
}

// close refuses the pending changes, and waits for the replica's goroutines.
func (r *replica) close() {
	r.mu.Lock()
	due := r.becomeReaderLocked(errors.New("the mirror has ended"))
	r.mu.Unlock()
	deliver(due)
	r.stop()
	r.running.Wait()
	r.stream.close()
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // it is awake
	}
}

// notifyProgressLocked wakes the goroutines that wait for any change.
func (r *replica) notifyProgressLocked() {
	if r.progressed != nil {
		close(r.progressed)
		r.progressed = nil
	}
}

// notifyRoleLocked wakes the goroutines that wait for a change of the role or of the readiness.
func (r *replica) notifyRoleLocked() {
	if r.roleChanged != nil {
		close(r.roleChanged)
		r.roleChanged = nil
	}
	r.notifyProgressLocked()
}

// progressLocked is closed at the next change.
func (r *replica) progressLocked() <-chan struct{} {
	if r.progressed == nil {
		r.progressed = make(chan struct{})
	}
	return r.progressed
}

func (r *replica) tableLocked() *ledger.Table {
	if r.writer != nil {
		return r.writer.Table()
	}
	return r.reader.Table()
}

// setFaultLocked records why the servers cannot be used, or that they can again, and logs each change once.
func (r *replica) setFaultLocked(err error) {
	switch {
	case r.life.Err() != nil:
	case err == nil:
		if r.fault != "" {
			r.log.Info("the mirror's stream can be used again", "stream", r.config.stream)
		}
		r.fault, r.full = "", false
	default:
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("no answer within %s", requestTimeout)
		}
		if r.fault == "" {
			r.log.Warn("the mirror's stream cannot be used, trying again", "stream", r.config.stream, "error", err)
		}
		if !r.full {
			r.jam = jam{}
		}
		r.fault, r.full = err.Error(), errors.Is(err, errFull)
	}
}

func (r *replica) findEnd(ctx context.Context) (end, error) {
	asking, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return r.stream.end(asking)
}
