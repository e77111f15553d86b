// Package mirror keeps the messages in flight in a stream on NATS JetStream, so that they survive the loss of all nodes. Package streamlog
// defines the stream's content; this package connects it to the servers and the host.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// stream is the log of the cluster on its servers. What it has stored is on a majority of them.
type stream interface {
	// end finds the last message. It makes the stream if it is not there.
	end(ctx context.Context) (end, error)
	// store stores a frame. After an error it may still have been stored; the error wraps errFull if there is no room.
	store(ctx context.Context, f *streamlog.Frame) error
	// read reports the frames after a sequence, from one goroutine. It returns when ctx ends, or when it may have missed something.
	read(ctx context.Context, after uint64, seen func(sequence uint64, f *streamlog.Frame)) error
	// discard drops the messages before a sequence.
	discard(ctx context.Context, before uint64) error
	// remove deletes one message. It is no error if that is not there; the error wraps errDenied if the stream or the login forbids it.
	remove(ctx context.Context, sequence uint64) error
	// limits are how large the body of a frame may be, and how large the stream, in bytes; 0: it has no limit, or that is not known yet.
	limits() (frame int, room int64)
	about() about
	// ask sends a question to the host of another node. questions serves the questions of other nodes until ctx ends.
	ask(ctx context.Context, node string, question []byte) ([]byte, error)
	questions(ctx context.Context, answer contract.Answer) error
	close()
}

// end is the end of the stream; created distinguishes the stream from an earlier one of the same name.
type end struct {
	streamlog.Place
	created time.Time
	// bytes is the size of the stream on one server.
	bytes int64
}

// errFull: the servers have no room for more.
var errFull = errors.New("there is no room")

// errDenied: single messages of the stream may not be deleted.
var errDenied = errors.New("its messages may not be deleted")

// about describes the servers for the status.
type about struct {
	// address is host:port of the server that is connected, or of the first one.
	address string
	// replicas is how many servers keep the stream; 0 if that is not known yet.
	replicas int
}

// opener connects to the servers.
type opener func(c config, client string, log *slog.Logger) (stream, error)

// Mirror is the contract's CacheSync on a stream.
type Mirror struct {
	version string
	log     *slog.Logger
	open    opener

	mu      sync.RWMutex // guards replica
	replica *replica     // nil before Configure
}

var (
	_ contract.CacheSync     = (*Mirror)(nil)
	_ contract.Lister        = (*Mirror)(nil)
	_ contract.Finisher      = (*Mirror)(nil)
	_ contract.ReceiptKeeper = (*Mirror)(nil)
)

// New returns a mirror that waits for its Configure. The version is reported to the host.
func New(version string, log *slog.Logger) *Mirror {
	return &Mirror{version: version, log: log, open: connect}
}

func (m *Mirror) configured() (*replica, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.replica == nil {
		return nil, errors.New("the mirror has not been configured: Configure comes first")
	}
	return m.replica, nil
}

// Configure implements contract.CacheSync. That no server answers is no error.
func (m *Mirror) Configure(_ context.Context, from contract.MirrorConfig) (contract.MirrorInfo, error) {
	c, err := readConfig(from)
	if err != nil {
		return contract.MirrorInfo{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.replica != nil {
		return contract.MirrorInfo{}, errors.New("the mirror has been configured before: Configure comes once")
	}
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2)) // An election alone has one. The host needs processors, too.
	}
	r := newReplica(c, m.log)
	if r.stream, err = m.open(c, fmt.Sprintf("understudy mirror %s %s", from.Cluster, from.NodeID), m.log); err != nil {
		return contract.MirrorInfo{}, err
	}
	r.start()
	m.replica = r
	return contract.MirrorInfo{Name: "nats", Version: m.version, Address: r.stream.about().address}, nil
}

// Lead implements contract.CacheSync.
func (m *Mirror) Lead(ctx context.Context, term contract.Term) (contract.Lead, error) {
	return m.LeadWithBacklog(ctx, term, "")
}

// LeadWithBacklog implements contract.BacklogLeader.
func (m *Mirror) LeadWithBacklog(ctx context.Context, term contract.Term, reason string) (contract.Lead, error) {
	r, err := m.configured()
	if err != nil {
		return contract.Lead{}, err
	}
	lead, err := r.lead(ctx, term, reason)
	if err != nil {
		return contract.Lead{}, fmt.Errorf("lead the mirror in term %v: %w", term, err)
	}
	return lead, nil
}

// Follow implements contract.CacheSync.
func (m *Mirror) Follow(context.Context) (refusedBy contract.Term, err error) {
	r, err := m.configured()
	if err != nil {
		return contract.Term{}, err
	}
	return r.follow(), nil
}

// Commit implements contract.CacheSync.
func (m *Mirror) Commit(ctx context.Context, term contract.Term, op contract.Op, quiet bool, settle func(contract.CommitResult, error)) {
	r, err := m.configured()
	if err != nil {
		if settle != nil {
			settle(contract.NotLeading, err)
		}
		return
	}
	r.commit(ctx, term, op, quiet, settle)
}

// progressInterval limits how often a state is reported in which only the position has changed.
const progressInterval = 100 * time.Millisecond

// Watch implements contract.CacheSync.
func (m *Mirror) Watch(ctx context.Context, changed func(contract.MirrorState)) error {
	r, err := m.configured()
	if err != nil {
		return err
	}
	for {
		state, progressed, roleChanged := r.state()
		changed(state)
		select {
		case <-progressed:
		case <-ctx.Done():
			return nil
		}
		select {
		case <-roleChanged:
		case <-time.After(progressInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

// Status implements contract.CacheSync.
func (m *Mirror) Status(context.Context) (contract.MirrorStatus, error) {
	r, err := m.configured()
	if err != nil {
		return contract.MirrorStatus{}, err
	}
	return r.status(), nil
}

// Entries implements contract.Lister.
func (m *Mirror) Entries(_ context.Context, messageID string) (contract.EntryList, error) {
	r, err := m.configured()
	if err != nil {
		return contract.EntryList{}, err
	}
	return r.entries(messageID), nil
}

// Finished implements contract.Finisher.
func (m *Mirror) Finished(_ context.Context, ids []string, before contract.HeldMessages) ([]string, contract.HeldMessages, error) {
	r, err := m.configured()
	if err != nil {
		return nil, contract.HeldMessages{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	finished, held := r.tableLocked().FinishedOf(ids, before, time.Now().UnixMilli())
	return finished, held, nil
}

// Snapshot implements contract.Snapshotter.
func (m *Mirror) Snapshot(_ context.Context, send func(*contract.SnapshotChunk) error) error {
	r, err := m.configured()
	if err != nil {
		return err
	}
	r.mu.Lock()
	snapshot := r.tableLocked().Snapshot()
	r.mu.Unlock()
	return translate.SendSnapshot(snapshot, contract.SnapshotChunkBytes, send)
}

// Receipt implements contract.ReceiptKeeper.
func (m *Mirror) Receipt(_ context.Context, id string) (string, error) {
	r, err := m.configured()
	if err != nil {
		return "", err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tableLocked().Receipt(id), nil
}

// Shutdown implements contract.CacheSync.
func (m *Mirror) Shutdown(context.Context) error {
	m.mu.RLock()
	r := m.replica
	m.mu.RUnlock()
	if r != nil {
		r.close()
	}
	return nil
}
