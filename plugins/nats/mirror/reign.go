package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// refusedError says that the stream has a later term.
type refusedError struct{ later cluster.Term }

func (e *refusedError) Error() string {
	return fmt.Sprintf("the later term %v has written already", e.later)
}

// lead makes this node the writer of a term, which is led once.
func (k *replica) lead(ctx context.Context, term cluster.Term) (cluster.Lead, error) {
	k.leading.Lock()
	defer k.leading.Unlock()
	if term.IsZero() || term.Node != k.config.node {
		return cluster.Lead{}, fmt.Errorf("that is no term of this node, which is %s (node.id)", k.config.node)
	}
	k.mu.Lock()
	due := k.becomeReaderLocked(errNotLeading(term))
	k.refusedBy = cluster.Term{}
	k.mu.Unlock()
	deliver(due)
	for fenced := false; ; {
		lead, err := k.claim(ctx, term, &fenced)
		var refused *refusedError
		switch {
		case err == nil:
			return lead, nil
		case errors.Is(err, errLed):
			return cluster.Lead{}, err
		case errors.As(err, &refused):
			k.mu.Lock()
			k.refusedBy = refused.later
			k.notifyRoleLocked()
			k.mu.Unlock()
			return cluster.Lead{}, err
		case ctx.Err() != nil || k.life.Err() != nil:
			return cluster.Lead{}, err
		}
		k.mu.Lock()
		k.setFaultLocked(err)
		k.mu.Unlock()
		sleep(ctx, 2*retryFirst)
	}
}

// errLed: the stream has the fence of the term already, and another call or process has written it.
var errLed = errors.New("this term has been led before; a new writer needs a new term")

// errConflict: somebody has written since the end of the stream was looked for.
var errConflict = errors.New("another message came in between")

// claim reads the stream to its end and writes the fence. After an error that is neither errLed nor a *refusedError it may be tried again;
// fenced says that the fence may be there already.
func (k *replica) claim(ctx context.Context, term cluster.Term, fenced *bool) (cluster.Lead, error) {
	found, err := k.findEnd(ctx)
	if err != nil {
		return cluster.Lead{}, err
	}
	if term.Less(found.Term) {
		return cluster.Lead{}, &refusedError{found.Term}
	}
	if err := k.readUpTo(ctx, found); err != nil {
		return cluster.Lead{}, err
	}
	k.mu.Lock()
	at := k.reader.Table().Position().Term
	if at == term && !*fenced {
		k.mu.Unlock()
		return cluster.Lead{}, errLed
	}
	if at != term {
		if term.Less(at) {
			k.mu.Unlock()
			return cluster.Lead{}, &refusedError{at}
		}
		if k.reader.Last() != found.Sequence {
			k.mu.Unlock()
			return cluster.Lead{}, errConflict
		}
		fence := k.reader.Fence(term, time.Now())
		k.mu.Unlock()
		*fenced = true
		storing, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if err := k.stream.store(storing, fence); err != nil {
			return cluster.Lead{}, err // It may be there all the same; the next attempt finds it then.
		}
		found.Sequence = fence.Sequence()
		if err := k.readUpTo(ctx, found); err != nil {
			return cluster.Lead{}, err
		}
		k.mu.Lock()
		if at = k.reader.Table().Position().Term; at != term {
			k.mu.Unlock()
			return cluster.Lead{}, &refusedError{at}
		}
	}
	defer k.mu.Unlock()
	return k.becomeWriterLocked(found), nil
}

// readUpTo waits until the reader has read a message of a stream.
func (k *replica) readUpTo(ctx context.Context, to end) error {
	look := time.NewTicker(requestTimeout)
	defer look.Stop()
	for last := uint64(0); ; {
		k.mu.Lock()
		there := k.created.Equal(to.created)
		now, next := k.reader.Last(), k.progressLocked()
		k.mu.Unlock()
		if there && now >= to.Sequence {
			return nil
		}
		if !there {
			wake(k.reread)
		}
		select {
		case <-next:
		case <-look.C:
			if now == last {
				wake(k.reread) // The servers may have forgotten that this node reads.
				return fmt.Errorf("the messages after %d of the stream do not come", now)
			}
			last = now
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// becomeWriterLocked makes a writer of the reader that has read the fence of this node's term, in a stream that was found like this.
func (k *replica) becomeWriterLocked(found end) cluster.Lead {
	if !k.reader.Whole(found.First) {
		k.log.Warn("the mirror's stream did not have everything; this node writes down what it has, and messages may be missing", "stream", k.config.stream)
	}
	frame, room := k.stream.limits()
	k.writer, k.reader = streamlog.NewWriter(k.reader, found.First, frame, room), nil
	k.ready = false
	k.setFaultLocked(nil)
	wake(k.reread) // there is nothing to read any more
	wake(k.written)
	k.notifyRoleLocked()

	table := k.writer.Table()
	lead := cluster.Lead{Entries: table.Entries()}
	for _, sealed := range table.Log().Seals.Ends {
		lead.Ended, lead.Sealed = append(lead.Ended, sealed.Term), sealed
	}
	k.log.Info("mirror: leading", "term", k.writer.Term().String(), "sealed", lead.Sealed.String(), "inflight", len(lead.Entries))
	return lead
}

func errNotLeading(term cluster.Term) error {
	return fmt.Errorf("this node does not write term %v", term)
}

// follow ends the writing.
func (k *replica) follow() (refusedBy cluster.Term) {
	k.mu.Lock()
	due := k.becomeReaderLocked(errors.New("this node follows"))
	refusedBy, k.refusedBy = k.refusedBy, cluster.Term{}
	k.mu.Unlock()
	deliver(due)
	return refusedBy
}

// becomeReaderLocked makes a reader of the writer, if there is one, and refuses what is open.
func (k *replica) becomeReaderLocked(why error) (due []settlement) {
	if k.writer == nil {
		return nil
	}
	k.reader, k.writer = k.writer.End(), nil
	for _, w := range k.waiting {
		w.result, w.err = cluster.NotLeading, why
		due = append(due, w.settlement)
	}
	k.waiting = nil
	wake(k.reread)
	k.notifyRoleLocked()
	return due
}

// commit queues one change.
func (k *replica) commit(ctx context.Context, term cluster.Term, op cluster.Op, quiet bool, settle func(cluster.CommitResult, error)) {
	more := op.More
	op.More = false // it is no part of the change
	if op.Time.IsZero() {
		op.Time = time.Now()
	}
	op.Time = op.Time.UTC().Truncate(time.Millisecond) // as the others read it
	refuse := func(result cluster.CommitResult, err error) { deliver([]settlement{{settle, result, err}}) }
	if op.Kind == cluster.OpElsewhere {
		refuse(cluster.Invalid, errors.New("only the mirrors themselves write that a message was finished elsewhere"))
		return
	}
	k.mu.Lock()
	for k.writer != nil && k.writer.Term() == term && k.writer.Behind() {
		next := k.progressLocked()
		k.mu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
			refuse(0, fmt.Errorf("too much waits for the NATS servers: %w", context.Cause(ctx)))
			return
		}
		k.mu.Lock()
	}
	if k.writer == nil || k.writer.Term() != term {
		k.mu.Unlock()
		refuse(cluster.NotLeading, errNotLeading(term))
		return
	}
	if op.Kind == cluster.OpReceived && (k.full || k.writer.Full(op.Size())) {
		err := fmt.Errorf("the NATS stream %s has no room for another message; its --max-bytes (nats stream edit), its account or its disks are too small%s",
			k.config.stream, strings.TrimSuffix(": "+k.fault, ": "))
		k.mu.Unlock()
		refuse(cluster.NoRoom, err)
		return
	}
	w := waiting{settlement: settlement{settle: settle, result: cluster.Committed}, quiet: quiet}
	verdict, err := k.writer.Write(&op)
	switch verdict {
	case ledger.Accept, ledger.InFlight:
	case ledger.DoneBefore:
		w.result = cluster.DoneBefore
	case ledger.Invalid:
		w.result, w.err = cluster.Invalid, err
	}
	w.index = k.writer.Table().Position().Index
	k.waiting = append(k.waiting, w)
	k.follows = more
	wake(k.written)
	due := k.settledLocked()
	k.mu.Unlock()
	deliver(due)
}

// settledLocked takes out the changes whose fate is known.
func (k *replica) settledLocked() (due []settlement) {
	n := 0
	for ; n < len(k.waiting) && k.waiting[n].index <= k.writer.Committed(); n++ {
		if w := &k.waiting[n]; !w.quiet || w.result != cluster.Committed { // A quiet change is answered only if it is refused.
			due = append(due, w.settlement)
		}
	}
	clear(k.waiting[:n])
	if k.waiting = k.waiting[n:]; len(k.waiting) == 0 {
		k.waiting = nil
	}
	return due
}
