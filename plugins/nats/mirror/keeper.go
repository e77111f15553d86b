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
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

const (
	// requestTimeout is how long the servers may take for an answer.
	requestTimeout = 3 * time.Second
	// retryMax bounds the pause between two attempts, which grows from retryFirst.
	retryFirst, retryMax = 20 * time.Millisecond, time.Second
)

// replica has the table: as a standby it reads the stream, as the master of a term it writes it.
type replica struct {
	config config
	log    *slog.Logger
	stream stream

	life    context.Context // ends with the keeper
	stop    context.CancelFunc
	running sync.WaitGroup
	// written is filled when there is something to write, reread when there is a reason to read anew. Both have capacity 1.
	written, reread chan struct{}

	leading sync.Mutex // is held by who claims a term

	mu sync.Mutex // guards the fields below
	// One of reader and writer is there.
	reader *streamlog.Reader
	writer *streamlog.Writer
	// created is when the stream was created that they know; zero if they know none.
	created time.Time
	// ready: the reader had read all that was there when it was attached, and is attached.
	ready bool
	// follows: another change follows the last one at once, and is to be stored together with it.
	follows bool
	// waiting are the changes of the writer that are not settled, in the order of the log.
	waiting []waiting
	// fault is why the servers cannot be used, for people; full: they have no room.
	fault string
	full  bool
	// refusedBy is a later term that was found in the stream.
	refusedBy cluster.Term
	// progressed is closed at the next change of any kind, roleChanged when the role or the readiness changes; nil if nobody waits.
	progressed, roleChanged chan struct{}
}

// waiting is a change that is not settled yet.
type waiting struct {
	settlement
	index uint64 // of the log, up to which it has to be stored before
	quiet bool
}

func newReplica(c config, log *slog.Logger) *replica {
	k := &replica{config: c, log: log, written: make(chan struct{}, 1), reread: make(chan struct{}, 1), reader: streamlog.NewReader(c.limits)}
	k.life, k.stop = context.WithCancel(context.Background())
	return k
}

func (k *replica) start() {
	k.running.Go(k.read)
	k.running.Go(k.write)
}

// close refuses what is open, and waits until nothing is left.
func (k *replica) close() {
	k.mu.Lock()
	due := k.becomeReaderLocked(errors.New("the mirror has ended"))
	k.mu.Unlock()
	deliver(due)
	k.stop()
	k.running.Wait()
	k.stream.close()
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // it is awake
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// notifyProgressLocked tells those who wait for a change.
func (k *replica) notifyProgressLocked() {
	if k.progressed != nil {
		close(k.progressed)
		k.progressed = nil
	}
}

// notifyRoleLocked tells those who wait for a change of the role or of the readiness.
func (k *replica) notifyRoleLocked() {
	if k.roleChanged != nil {
		close(k.roleChanged)
		k.roleChanged = nil
	}
	k.notifyProgressLocked()
}

// progressLocked is closed at the next change.
func (k *replica) progressLocked() <-chan struct{} {
	if k.progressed == nil {
		k.progressed = make(chan struct{})
	}
	return k.progressed
}

func (k *replica) tableLocked() *ledger.Table {
	if k.writer != nil {
		return k.writer.Table()
	}
	return k.reader.Table()
}

// setFaultLocked notes why the servers cannot be used, or that they can; the log says both once.
func (k *replica) setFaultLocked(err error) {
	switch {
	case k.life.Err() != nil:
	case err == nil:
		if k.fault != "" {
			k.log.Info("the mirror's stream can be used again", "stream", k.config.stream)
		}
		k.fault, k.full = "", false
	default:
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("no answer within %s", requestTimeout)
		}
		if k.fault == "" {
			k.log.Warn("the mirror's stream cannot be used, trying again", "stream", k.config.stream, "error", err)
		}
		k.fault, k.full = err.Error(), errors.Is(err, errFull)
	}
}

// read follows the stream as long as this node does not write it.
func (k *replica) read() {
	for k.life.Err() == nil {
		err := k.readOnce()
		k.mu.Lock()
		if k.ready {
			k.ready = false
			k.notifyRoleLocked()
		}
		reads := k.reader != nil
		if reads && err != nil {
			k.setFaultLocked(err)
		}
		k.mu.Unlock()
		if reads {
			select {
			case <-time.After(5 * retryFirst):
			case <-k.reread:
			case <-k.life.Done():
			}
			continue
		}
		select {
		case <-k.reread:
		case <-k.life.Done():
		}
	}
}

// readOnce reads until the stream is lost, or there is a reason to read it anew.
func (k *replica) readOnce() error {
	ctx, cancel := context.WithCancel(k.life)
	defer cancel()
	found, err := k.findEnd(ctx)
	if err != nil {
		return err
	}
	k.mu.Lock()
	reader := k.reader
	if reader == nil {
		k.mu.Unlock()
		return nil
	}
	if !k.created.IsZero() && !k.created.Equal(found.created) || found.Sequence < reader.Last() {
		k.log.Warn("the mirror's stream is not the one of before; somebody has deleted or restored it", "stream", k.config.stream)
		reader.Rewind()
	}
	k.created = found.created
	resumes := reader.Last() > 0
	reader.SkipTo(found.First)
	after := reader.Last()
	k.readyLocked(reader, found.Sequence)
	k.mu.Unlock()

	over := make(chan struct{})
	defer close(over)
	go func() {
		select {
		case <-k.reread:
			cancel()
		case <-over:
		}
	}()
	lost := false
	err = k.stream.read(ctx, after, func(sequence uint64, f *streamlog.Frame) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if lost || k.reader != reader {
			cancel()
			return
		}
		switch err := reader.Take(sequence, f); {
		case err == nil:
		case resumes || k.ready: // The servers may have gone back, and somebody else has written since.
			k.log.Warn("the mirror's stream does not go on from what this node has read, and is read anew", "stream", k.config.stream, "error", err)
			reader.Rewind()
			lost = true
			cancel()
			return
		default:
			k.log.Warn("the mirror's stream lacks something; the next master writes down what it has", "stream", k.config.stream, "error", err)
		}
		k.readyLocked(reader, found.Sequence)
		k.notifyProgressLocked()
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// readyLocked notes that the reader has read up to a sequence, if it has.
func (k *replica) readyLocked(reader *streamlog.Reader, sequence uint64) {
	if !k.ready && reader.Last() >= sequence {
		k.ready = true
		k.setFaultLocked(nil)
		k.notifyRoleLocked()
	}
}

func (k *replica) findEnd(ctx context.Context) (end, error) {
	asking, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return k.stream.end(asking)
}

// state is what the host must know; moved is closed at the next change, turned at the next important one.
func (k *replica) state() (state cluster.MirrorState, progressed, roleChanged <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.roleChanged == nil {
		k.roleChanged = make(chan struct{})
	}
	return k.stateLocked(), k.progressLocked(), k.roleChanged
}

func (k *replica) stateLocked() cluster.MirrorState {
	s := cluster.MirrorState{Position: k.tableLocked().Position(), RefusedBy: k.refusedBy}
	if k.writer != nil {
		s.Leading, s.InSync = true, k.writer.Committed() == s.Position.Index
		s.InSyncStandbys = max(0, k.stream.about().replicas-1) // The servers stand by for each other.
		return s
	}
	s.InSync = k.ready && k.reader.Complete()
	return s
}

func (k *replica) status() contract.MirrorStatus {
	about := k.stream.about()
	k.mu.Lock()
	defer k.mu.Unlock()
	table := k.tableLocked()
	s := contract.MirrorStatus{
		NodeID: k.config.node, Address: about.address, State: k.stateLocked(), MasterID: k.masterLocked(),
		Entries: uint64(table.Len() - table.Notes()), Bytes: uint64(table.Bytes()), DedupeIDs: uint64(table.FinishedLen()), //nolint:gosec // counts are not negative
		Store: "the NATS stream " + k.config.stream, Fault: k.fault,
	}
	switch {
	case about.replicas == 1:
		s.Store += ", on one server"
	case about.replicas > 1:
		s.Store += fmt.Sprintf(", on %d servers", about.replicas)
	}
	return s
}

// masterLocked is the node that has written last.
func (k *replica) masterLocked() string { return k.tableLocked().Position().Term.Node }

func (k *replica) entries(messageID string) contract.EntryList {
	k.mu.Lock()
	list := contract.EntryList{State: k.stateLocked(), MasterID: k.masterLocked()}
	var entries []cluster.Entry
	if messageID == "" {
		snapshot := k.tableLocked().Snapshot()
		k.mu.Unlock()
		for chunk := range snapshot.Chunks(1 << 20) {
			entries = append(entries, chunk.Entries...)
		}
	} else {
		if e, found := k.tableLocked().Entry(messageID); found {
			entries = append(entries, e)
		}
		k.mu.Unlock()
	}
	for i := range entries {
		e := contract.ListedEntry{Entry: entries[i], PayloadBytes: uint64(len(entries[i].Payload))}
		if messageID == "" {
			e.Payload = nil
		}
		list.Entries = append(list.Entries, e)
	}
	return list
}
