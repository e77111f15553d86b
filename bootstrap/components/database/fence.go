package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// fence lets only the newest term write that a database has heard of.
//
// A row for each adapter has that term. A master puts its own there when it first writes, and each of its transactions holds on to the row
// as it is until it ends. A newer master has to change the row, so it waits for the transactions of the older one; those that come later
// find another term there. Transactions of one term do not wait for each other.
type fence struct {
	*connection
	mu sync.Mutex
	// entered is the term that was put there last by us; guarded by mu.
	entered string
}

// errMoved: the row has another term than this one put there.
var errMoved = errors.New("the term of the fence has changed")

// enter puts a term there, unless a newer one is.
func (f *fence) enter(ctx context.Context, text string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.entered == text {
		return nil
	}
	mine, err := adapter.ParseTerm(text)
	if err != nil {
		return err
	}
	tx, err := f.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after a commit
	if _, err := f.exec(ctx, tx, f.dialect.addTerm, int64(0), "", f.adapterID()); err != nil {
		return err
	}
	newest, err := f.term(ctx, tx, f.dialect.holdTerm)
	switch {
	case err != nil:
		return err
	case mine.Less(newest):
		return fenced(newest, mine)
	case newest != mine:
		if _, err := f.exec(ctx, tx, f.dialect.setTerm, int64(mine.Number), mine.Node, f.adapterID()); err != nil { //nolint:gosec // it counts masterships
			return err
		}
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	f.entered = text
	return nil
}

func fenced(newest, mine cluster.Term) error {
	return &adapter.FencedError{By: newest,
		Err: fmt.Errorf("%w: term %s has written to this database, and this produce is of %s", adapter.ErrFenced, newest, mine)}
}

// hold keeps the term as it is until the transaction ends. After an errMoved the transaction has to end before leave is called: enter may
// wait for it.
func (f *fence) hold(ctx context.Context, tx *sql.Tx, text string) error {
	newest, err := f.term(ctx, tx, f.dialect.readTerm)
	if err != nil || newest.String() == text {
		return err
	}
	return errMoved
}

// leave lets the next transaction put its term there again.
func (f *fence) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.entered = ""
}

func (f *fence) term(ctx context.Context, tx *sql.Tx, query string) (cluster.Term, error) {
	var number int64
	var node string
	ask := func(ctx context.Context, values ...any) *sql.Row { return tx.QueryRowContext(ctx, query, values...) }
	if f.dialect.prepare {
		statement, err := f.statement(ctx, tx, query)
		if err != nil {
			return cluster.Term{}, err
		}
		ask = statement.QueryRowContext
	}
	err := ask(ctx, f.adapterID()).Scan(&number, &node)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil // it was removed by hand
	}
	return cluster.Term{Number: uint64(number), Node: node}, err //nolint:gosec // as it was written
}
