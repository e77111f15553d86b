package sql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/understudy-ha/understudy/plugins/component"
)

// fence lets only the newest term write to a database.
//
// A row for each adapter has that term. A master stores its own term there when it first writes, and each of its transactions takes a shared
// lock on the row. A newer master has to change the row, so it waits for the transactions of the older one; later transactions find another
// term. Transactions of one term do not wait for each other.
type fence struct {
	dialect *dialect
	adapter literal

	mu sync.Mutex
	// entered is the term that this fence stored last; guarded by mu.
	entered string
}

// errMoved means that the row no longer has the term that this fence stored.
var errMoved = errors.New("the term of the fence has changed")

// enter stores a term, unless a newer one is there.
func (f *fence) enter(ctx context.Context, l *link, text string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.entered == text {
		return nil
	}
	mine, err := component.ParseTerm(text)
	if err != nil {
		return err
	}
	row := []any{literal(strconv.FormatUint(mine.Number, 10)), literal(mine.Node), f.adapter}
	err = l.transact(ctx, txWrite, func() error {
		if f.dialect.limitWait != "" {
			if _, err := l.exec(ctx, f.dialect.limitWait); err != nil {
				return err
			}
		}
		if _, err := l.exec(ctx, f.dialect.addTerm, int64(0), literal(""), f.adapter); err != nil {
			return err
		}
		newest, err := f.term(ctx, l, f.dialect.holdTerm)
		if err == nil && mine.Less(newest) {
			err = fenced(newest, mine)
		} else if err == nil && newest != mine {
			_, err = l.exec(ctx, f.dialect.setTerm, row...)
		}
		return err
	})
	if err == nil {
		f.entered = text
	} else if sqlState(err) == "55P03" && f.dialect.evict != "" { // the lock timeout
		if _, failure := l.exec(ctx, f.dialect.evict, row...); failure != nil {
			return fmt.Errorf("%w; the transactions of the previous master could not be ended: %w", err, failure)
		}
	}
	return err
}

func fenced(newest, mine component.Term) error {
	return &component.FencedError{By: newest,
		Err: fmt.Errorf("%w: term %s has written to this database, and this produce is of %s", component.ErrFenced, newest, mine)}
}

// hold keeps the term as it is until the transaction ends. After an errMoved the transaction has to end before leave is called: enter may
// wait for it.
func (f *fence) hold(ctx context.Context, l *link, text string) error {
	newest, err := f.term(ctx, l, f.dialect.readTerm)
	if err != nil || newest.String() == text {
		return err
	}
	return errMoved
}

// leave makes the next enter store its term again.
func (f *fence) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.entered = ""
}

// term returns the zero term if the row was deleted.
func (f *fence) term(ctx context.Context, l *link, query string) (component.Term, error) {
	rows, err := l.query(ctx, query, f.adapter)
	if err != nil || len(rows) == 0 {
		return component.Term{}, err
	}
	number, err := strconv.ParseUint(rows[0][0], 10, 64)
	return component.Term{Number: number, Node: rows[0][1]}, err
}
