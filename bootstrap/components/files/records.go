package files

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// While a message is not done, reading continues for at most maxAhead messages, and until the messages that have failed have maxReturned
// bytes.
const (
	maxAhead    = maxWaiting + 4096
	maxReturned = 16 << 20
)

// Records turns the files that a consumer delivers by reference into messages with their records. The consumer's delivery is settled when
// all messages of its file are done.
//
// The id of a message follows from that of the file and the numbers of its records. The Memory has the position up to which all messages
// are done, so the next master continues there.
//
// Receive is called from one goroutine.
type Records struct {
	handling *Handling
	memory   *Memory
	log      *slog.Logger
	nextFile func(context.Context) (*component.Delivery, lineage, error)

	// life ends with Close.
	life context.Context // readers outlast a Receive
	stop context.CancelFunc
	// idle is signalled when no file is being read.
	idle      chan struct{}
	rescanned chan struct{}
	// endRescan closes rescanned, unless that is closed.
	endRescan func()
	watching  sync.WaitGroup

	// current is the file that is being read, or nil. Only Receive and Close use it.
	current *recordFile

	mu sync.Mutex
	// open are the files that are not settled, and returned the messages that wait to be delivered again. Guarded by mu.
	open     map[*recordFile]struct{}
	returned []*recordMessage
	// interrupt ends the present wait of Receive, or is nil. blocked is set if that waits for messages to be done. Guarded by mu.
	interrupt context.CancelFunc
	blocked   bool
}

// startRecords reads the files that nextFile returns. rescanned is that of their consumer.
func startRecords(
	ctx context.Context, handling *Handling, memory *Memory, log *slog.Logger,
	nextFile func(context.Context) (*component.Delivery, lineage, error), rescanned <-chan struct{},
) *Records {
	r := &Records{
		handling: handling, memory: memory, log: log, nextFile: nextFile,
		idle: make(chan struct{}), rescanned: make(chan struct{}), open: map[*recordFile]struct{}{},
	}
	r.life, r.stop = context.WithCancel(context.WithoutCancel(ctx))
	r.endRescan = sync.OnceFunc(func() { close(r.rescanned) })
	// The consumer has rescanned when it has handed over the last file, which is before the records of that file are delivered.
	r.watching.Go(func() {
		select {
		case <-rescanned:
		case <-r.life.Done():
			return
		}
		select {
		case <-r.idle:
			r.endRescan()
		case <-time.After(rescanTime):
			r.endRescan()
		case <-r.life.Done():
		}
	})
	return r
}

// rescanTime is enough to deliver the records that were in flight, which are the first ones.
const rescanTime = 5 * time.Second

// Rescanned implements component.Rescanner.
func (r *Records) Rescanned() <-chan struct{} { return r.rescanned }

// Receive returns the next message: one that has failed and whose pause is over, or the next records.
func (r *Records) Receive(ctx context.Context) (*component.Delivery, error) {
	for ctx.Err() == nil {
		again, wait, cancel, blocked := r.poll(ctx)
		var err error
		switch {
		case again != nil:
		case blocked:
			<-wait.Done()
		case r.current != nil:
			again = r.read(ctx)
		default:
			signal(r.idle)
			var file *component.Delivery
			var versions lineage
			if file, versions, err = r.nextFile(wait); err == nil {
				r.begin(&recordFile{lineage: versions, source: file, part: file.Parts[0]})
			} else if wait.Err() != nil {
				err = nil
			}
		}
		if cancel(); err != nil {
			return nil, err
		}
		if again != nil {
			return r.delivery(again), nil
		}
	}
	return nil, ctx.Err()
}

// fillBuffer reads the records of the next messages.
func (r *Records) fillBuffer(ctx context.Context) {
	if r.current != nil {
		r.current.fillBuffer(ctx)
	}
}

// receiveBuffered is Receive if that would return a message from the buffer at once. Otherwise it returns nil.
func (r *Records) receiveBuffered(ctx context.Context) *component.Delivery {
	f := r.current
	if f == nil || !f.isBuffered(r.handling.Batch) || ctx.Err() != nil {
		return nil
	}
	r.mu.Lock()
	isNext := len(r.returned) == 0 && len(f.pending) < maxAhead
	r.mu.Unlock()
	if !isNext {
		return nil
	}
	return r.delivery(r.read(ctx))
}

// poll returns a failed message that is due. Otherwise wait ends when that may have changed, and blocked says whether reading has to pause.
func (r *Records) poll(ctx context.Context) (due *recordMessage, wait context.Context, cancel context.CancelFunc, blocked bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, bytes := time.Now(), 0
	until := now.Add(time.Hour)
	for i, m := range r.returned {
		if !now.Before(m.until) {
			r.returned = slices.Delete(r.returned, i, i+1)
			return m, ctx, func() {}, false
		}
		if bytes += m.size; m.until.Before(until) {
			until = m.until
		}
	}
	blocked = bytes >= maxReturned || len(r.returned) >= maxAhead || r.current != nil && len(r.current.pending) >= maxAhead
	if !blocked && r.current != nil {
		return nil, ctx, func() {}, false
	}
	wait, cancel = context.WithDeadline(ctx, until)
	r.interrupt, r.blocked = cancel, blocked
	return nil, wait, cancel, blocked
}

func (r *Records) begin(f *recordFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current, r.open[f] = f, struct{}{}
}

// locate decides where a file is begun, and with which ids.
func (r *Records) locate(ctx context.Context, f *recordFile) error {
	if f.reading.Version != "" {
		return nil
	}
	version := r.handling.versionOf(f.source.ID)
	now := reading{ID: version}
	earlier, known := r.memory.readingOf(f.lineage)
	continues := known && earlier.Version == version
	if r.handling.Keep && !continues { // it may have replaced records that are in flight, which the mirror must replay first
		r.endRescan()
	}
	switch {
	case continues:
		now = earlier
	case known:
		changed, err := f.changeFrom(ctx, earlier, r.handling)
		if err != nil {
			return err
		}
		now = earlier.after(changed, version)
		r.memory.dropProgress(earlier.Version)
		if changed == changeOther && r.handling.Keep {
			r.memory.retire(earlier)
		}
	case r.handling.Keep:
		var err error
		if now.Repeats, err = f.repeatsOf(ctx, r.memory.formerFiles(), r.handling.Records); err != nil {
			return err
		}
	}
	if f.source.Redelivered && (!known || earlier.Version == version && now.ID == version) {
		now.Repeats = math.MaxInt64
	}
	now.Version, now.Size, now.Began = version, f.part.Stream.Size, time.Now().UnixNano()
	if f.progress, known = r.memory.progressOf(version); known {
		r.log.Info("continuing a file", "path", f.part.Meta("fs_path"), "record", f.progress.Next+1)
		f.progress.Done = r.withFinished(ctx, now.ID, f.progress)
		now.Done = addRange(f.progress.Done, 0, f.progress.Next)
	} else {
		f.progress.Done = now.Done
	}
	f.first, f.growing = now.First, r.handling.needsLineBreak(now)
	f.reading, f.position, f.next, f.sum, f.skip = now, f.progress.Position, f.progress.Next, f.progress.Sum, f.progress.Done
	return nil
}

// read returns the next message of the current file, or nil.
func (r *Records) read(ctx context.Context) *recordMessage {
	f := r.current
	var m *recordMessage
	err := r.locate(ctx, f)
	if err == nil {
		m, err = f.read(r.life, ctx, r.handling, r.log)
	}
	if err != nil && ctx.Err() != nil {
		return nil
	}
	r.mu.Lock()
	if m != nil {
		f.pending = append(f.pending, m)
		f.unsettled++
		if m.to > f.reading.Read && !m.last {
			f.reading.Read, f.reading.Sum, f.reading.BeforeLast, f.reading.Withheld = m.to, m.sum, m.beforeLast, errors.Is(m.fault, errUnfinishedLine)
			f.reading.First, f.reading.Unterminated = f.first, m.records[len(m.records)-1].Unterminated
			r.memory.setReading(f.lineage, f.reading)
		}
	}
	if err != nil {
		r.log.Warn("file cannot be read now, and is continued later", "path", f.part.Meta("fs_path"), "record", f.next+1, "error", err)
		f.outcome, f.ended = err, true
		r.returned = slices.DeleteFunc(r.returned, func(m *recordMessage) bool {
			if m.file == f {
				f.unsettled--
			}
			return m.file == f
		})
	} else if m == nil || m.last {
		if f.ended = true; m != nil {
			f.outcome = ErrUnreadable
		}
	}
	if f.ended {
		r.current = nil
	}
	complete := f.ended && f.unsettled == 0
	r.mu.Unlock()
	if f.ended {
		f.closeReader()
	}
	if complete {
		if err := r.finish(ctx, f); err != nil {
			r.log.Warn("a file that is done could not be removed; trying again later", "path", f.part.Meta("fs_path"), "error", err)
		}
	}
	return m
}

func (r *Records) delivery(m *recordMessage) *component.Delivery {
	var once sync.Once
	settle := func(ctx context.Context, failure error) (err error) {
		once.Do(func() { err = r.settle(ctx, m, failure) })
		return err
	}
	return &component.Delivery{ID: m.id(), Parts: m.parts(), Fault: component.Content(m.fault), Redelivered: m.from < m.file.reading.Repeats, Settle: settle}
}

func (r *Records) settle(ctx context.Context, m *recordMessage, failure error) error {
	f := m.file
	r.mu.Lock()
	abandoned := f.outcome != nil && !errors.Is(f.outcome, ErrUnreadable)
	switch {
	case failure == nil:
		f.unsettled--
		r.memory.setProgress(f.reading.Version, f.acknowledge(m))
		r.memory.setReading(f.lineage, f.reading)
	case abandoned:
		f.unsettled--
	default:
		m.failures++
		m.until = time.Now().Add(Pause(m.failures))
		r.returned = append(r.returned, m)
	}
	if r.interrupt != nil && (failure != nil || r.blocked) {
		r.interrupt()
		r.interrupt, r.blocked = nil, false
	}
	complete := f.ended && f.unsettled == 0
	r.mu.Unlock()
	if complete {
		return r.finish(ctx, f)
	}
	return nil
}

// finish settles a file that has no message in flight.
func (r *Records) finish(ctx context.Context, f *recordFile) error {
	r.mu.Lock()
	delete(r.open, f)
	r.mu.Unlock()
	if err := f.source.Settle(ctx, f.outcome); err != nil {
		return fmt.Errorf("all records are done, but the file is still there: %w", err)
	}
	if f.outcome == nil || errors.Is(f.outcome, ErrUnreadable) {
		r.memory.dropProgress(f.reading.Version)
	}
	return nil
}

// Close returns the unfinished files to their consumer. It is safe for nil.
func (r *Records) Close(ctx context.Context) {
	if r == nil {
		return
	}
	r.stop()
	r.watching.Wait()
	r.mu.Lock()
	open := r.open
	r.open = map[*recordFile]struct{}{}
	r.mu.Unlock()
	for f := range open {
		f.closeReader()
		_ = f.source.Settle(ctx, component.ErrHandover) // returning a file changes nothing
	}
}
