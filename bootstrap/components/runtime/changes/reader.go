package changes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// maintainEvery is how often the outcomes of changes are recorded between two lists, long before the mirror forgets them.
	maintainEvery = 500 * time.Millisecond
	// closeTimeout bounds the last save, which is not needed for correctness.
	closeTimeout = 2 * time.Second
)

// Reader delivers the changes of the lists of a source, one list after the other. Receive and Close must not overlap.
type Reader struct {
	settings *Settings
	source   Source
	state    *lists.State
	// current is nil between two lists, and batch between two batches.
	current *comparison
	batch   *batch

	stop        context.CancelFunc
	maintaining sync.WaitGroup
}

// Open is called with the context of the consumer's Open.
func (s *Settings) Open(ctx context.Context, source Source) (*Reader, error) {
	set := ports.CallOf(ctx).Lists
	if set == nil {
		return nil, errors.New("changes needs a mirror, and this node has none")
	}
	r := &Reader{settings: s, source: source, state: set.Of(s.Workflow)}
	if err := r.state.Open(ctx); err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	r.stop = stop
	r.maintaining.Go(func() {
		for wait.Sleep(life, maintainEvery) {
			_ = r.state.Maintain(life) // the next list reports a failure that lasts
		}
	})
	return r, nil
}

// Receive waits for the next change.
func (r *Reader) Receive(ctx context.Context) (delivery *component.Delivery, err error) {
	if component.HostFrom(ctx).Draining() {
		return nil, errors.New("the rest of the list is read again at the next start")
	}
	for delivery == nil && err == nil {
		switch {
		case ctx.Err() != nil:
			err = ctx.Err()
		case r.current == nil:
			err = r.beginList(ctx)
		case r.batch == nil:
			err = r.beginBatch(ctx)
		case !r.batch.saved:
			err = r.state.Save(ctx)
			r.batch.saved = err == nil
		default:
			if delivery, err = r.batch.next(ctx); delivery == nil && err == nil {
				r.endBatch()
			}
		}
	}
	return delivery, err
}

func (r *Reader) beginList(ctx context.Context) error {
	if err := r.state.AwaitUsable(ctx); err != nil {
		return err
	}
	list, err := r.source.Next(ctx, r.state)
	if err != nil {
		return err
	}
	r.current, err = r.settings.compare(ctx, r.state, list)
	switch {
	case err == nil:
		return nil
	case r.current.report.Refusal != "":
		return r.conclude(ctx, err)
	}
	return r.endList(ctx, err)
}

func (r *Reader) beginBatch(ctx context.Context) (err error) {
	r.batch, err = r.current.offer()
	switch {
	case err != nil:
		return r.endList(ctx, err)
	case r.batch == nil:
		return r.conclude(ctx, nil)
	}
	return nil
}

func (r *Reader) endBatch() {
	r.state.Release(r.batch.changes[r.batch.sent:])
	r.batch = nil
}

// conclude records the result of a list, and only then lets its source dispose of it.
func (r *Reader) conclude(ctx context.Context, refusal error) error {
	report, before := r.current.report, r.state.Status().Last
	r.state.Use(func(j *baseline.Journal) { j.Summary.Conclude(report) })
	if err := r.state.Save(ctx); err != nil {
		return r.endList(ctx, err)
	}
	switch isNews := report.Name != "" || report.Added+report.Changed+report.Removed > 0 || report.Refusal != before.Refusal; {
	case !isNews:
	case refusal != nil:
		r.settings.Log.Error("a list is refused, and nothing of it is sent", "file", report.Name, "reason", refusal)
	default:
		r.settings.Log.Info("a list was compared", "file", report.Name, "keys", report.Keys, "added", report.Added, "changed", report.Changed,
			"removed", report.Removed)
	}
	return r.endList(ctx, refusal)
}

func (r *Reader) endList(ctx context.Context, failure error) error {
	c := r.current
	r.current = nil
	c.close()
	return c.list.Done(ctx, failure)
}

// Close returns an unfinished list to its source. It is safe for nil.
func (r *Reader) Close(ctx context.Context) {
	if r == nil {
		return
	}
	r.stop()
	r.maintaining.Wait()
	if r.batch != nil {
		r.endBatch()
	}
	if r.current != nil {
		_ = r.endList(ctx, component.ErrHandover) // returning a list changes nothing
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	_ = r.state.Maintain(ctx) // otherwise the next master records the outcomes
}
