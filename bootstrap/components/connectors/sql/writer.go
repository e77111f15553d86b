package sql

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/understudy-ha/understudy/plugins/component"
)

// writer writes each message in one transaction, once, and only as long as no newer master has written. A producer has one, and so has a
// service whose statement writes.
type writer struct {
	*connection
	WriterConfig
	statement string
	// keeps says which result of the statement is needed, and is stored for a repeat.
	keeps keeping
	fence fence
	done  doneTable

	forgetting sync.WaitGroup
	stop       context.CancelFunc
}

type keeping int

const (
	keepNothing keeping = iota
	keepFirstRow
	keepAllRows
)

// part is a part of a message on its way to the database.
type part struct {
	// number counts from 1. key identifies the part in understudy_done; it is empty for a message without an id.
	number int
	key    string
	former formerKey
	values []any
	// known says that an earlier transaction has written the part.
	known bool
	// rows are what the statement has returned, as a JSON list; nil if it returns no columns. err is why the part has no result.
	rows []byte
	err  error
}

func valuesOf(parts []*part) [][]any {
	values := make([][]any, len(parts))
	for i, p := range parts {
		values[i] = p.values
	}
	return values
}

// partKey is the key of a part that these texts name. It is a digest, because a column takes neither every byte nor every length, and some
// compare without case.
func (w *writer) partKey(names ...string) string {
	sum := sha256.Sum256([]byte(w.adapterID() + "\x00" + strings.Join(names, "\x00")))
	return hex.EncodeToString(sum[:])
}

func newWriter(ctx context.Context, connected *connection, config WriterConfig, statement string, keeps keeping) *writer {
	w := &writer{
		connection: connected, WriterConfig: config, statement: statement, keeps: keeps,
		fence: fence{dialect: connected.dialect, adapter: literal(connected.adapterID())},
		done:  doneTable{dialect: connected.dialect, create: config.create},
	}
	ctx, w.stop = context.WithCancel(context.WithoutCancel(ctx)) // until it is closed
	w.forgetting.Go(func() { w.forget(ctx) })
	return w
}

// end must be called before the connection is closed.
func (w *writer) end() {
	w.stop()
	w.forgetting.Wait()
}

// write repeats the transaction until it is committed, or the timeout has passed. A repeat does no harm: understudy_done has the parts that
// were written. shared says that they belong to several messages, which are not repeated together after a conflict.
func (w *writer) write(ctx context.Context, parts []*part, term string, shared bool) error {
	patience, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	pauses := backoff.NewExponentialBackOff()
	pauses.InitialInterval, pauses.MaxInterval = 10*time.Millisecond, time.Second
	for {
		err := w.use(ctx, func(l *link) error { return w.writeOnce(ctx, l, parts, term) })
		if errors.Is(err, errMoved) {
			w.fence.leave()
		}
		if isKind(err, kindOther) {
			w.done.checkAgain() // a restore or a failover may have removed the tables
		}
		if err == nil || errors.Is(err, component.ErrFenced) || failsAgain(err) || isRefusal(err) || shared && isConflict(err) {
			return err
		}
		select {
		case <-time.After(pauses.NextBackOff()):
		case <-patience.Done():
			return fmt.Errorf("%w, after: %w", patience.Err(), err)
		case <-component.HostFrom(ctx).Stopping().Done():
			return component.ErrNotSent
		}
	}
}

// writeOnce writes the parts that the database does not have. It first assumes that it has none, which saves a round trip.
func (w *writer) writeOnce(ctx context.Context, l *link, parts []*part, term string) error {
	if err := w.done.prepare(ctx, l); err != nil {
		return err
	}
	if err := w.done.adoptFormer(ctx, l, parts); err != nil {
		return err
	}
	if !w.fenced {
		term = "" // as for a node without an election
	}
	admitted, err := w.fence.enter(ctx, l, term)
	if err != nil {
		return err
	}
	err = w.transact(ctx, l, parts, admitted, len(parts) > 1)
	if !errors.Is(err, errKnown) {
		return err
	}
	if err := w.done.recall(ctx, l, parts); err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return p.known })
	w.Logger.Info("message was written before, the database has it", "component", w.Path, "parts", len(parts)-len(missing))
	if len(missing) == 0 {
		return nil
	}
	return w.transact(ctx, l, missing, admitted, true)
}

// transact writes parts in one transaction. It returns errKnown if the database has one of them. numbered says that an error names its part.
func (w *writer) transact(ctx context.Context, l *link, parts []*part, admitted admission, numbered bool) error {
	return l.transact(ctx, txWrite, func() error {
		if err := w.fence.hold(ctx, l, admitted); err != nil {
			return err
		}
		if err := w.done.add(ctx, l, parts); err != nil {
			return err
		}
		failed, err := w.execute(ctx, l, parts)
		if err = asContent(err); err != nil && numbered && (failed > 0 || failsAgain(err) || isRefusal(err)) {
			return fmt.Errorf("part %d: %w", parts[min(failed, len(parts)-1)].number, err)
		}
		return err
	})
}

// execute runs the statement for each part, and stores the results. With an error it returns the index of the part.
func (w *writer) execute(ctx context.Context, l *link, parts []*part) (int, error) {
	if w.keeps == keepNothing {
		return l.runAll(ctx, w.statement, valuesOf(parts), nil)
	}
	found := results{parts: parts, first: w.keeps == keepFirstRow, inOrder: w.inOrder, style: w.style}
	if failed, err := l.runAll(ctx, w.statement, valuesOf(parts), found.visit); err != nil {
		return failed, err
	}
	if failed := slices.IndexFunc(parts, func(p *part) bool { return p.err != nil }); failed >= 0 {
		return failed, parts[failed].err
	}
	return w.done.keep(ctx, l, parts)
}

// forgetEvery is how often old ids are deleted.
const forgetEvery = time.Hour

// forget deletes the ids that are older than remember.
func (w *writer) forget(ctx context.Context) {
	for {
		for deleted := int64(forgetAtOnce); deleted == forgetAtOnce; {
			err := w.use(ctx, func(l *link) (err error) {
				deleted, err = l.exec(ctx, w.dialect.forget, int64(w.remember.Seconds()))
				return err
			})
			if err != nil {
				w.Logger.Debug("could not delete old message ids, will retry", "component", w.Path, "error", err)
				break
			}
		}
		select {
		case <-time.After(forgetEvery):
		case <-ctx.Done():
			return
		}
	}
}
