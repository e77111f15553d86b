package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

// doneTable is understudy_done, which has a row for each part that was written.
type doneTable struct {
	dialect *dialect
	// create says that missing tables are created.
	create bool
	// ready says that the tables were found.
	ready atomic.Bool
}

// keysAtOnce is the number of keys in one statement.
const keysAtOnce = 1000

const (
	findTables     = "select 1 from understudy_fence, understudy_done where 1 = 0"
	adviceOnTables = "have an administrator run tables.sql of the manual and grant its privileges, or give the producer own-tables: false"
)

var errKnown = errors.New("the database has a part of this message already")

// prepare makes sure that understudy_done and understudy_fence exist.
func (d *doneTable) prepare(ctx context.Context, l *link) error {
	if d.ready.Load() {
		return nil
	}
	_, err := l.exec(ctx, findTables)
	if err != nil && !isRefusal(err) {
		return err
	}
	if err != nil {
		if !d.create {
			return fmt.Errorf("understudy_fence or understudy_done is missing: create it, or set create-tables: true: %w", err)
		}
		if err := createTables(ctx, l, d.dialect.tables); err != nil {
			return fmt.Errorf("create the tables for fencing and repeats: %w; %s", err, adviceOnTables)
		}
	}
	d.ready.Store(true)
	return nil
}

func createTables(ctx context.Context, l *link, statements []string) error {
	for _, statement := range statements {
		// PostgreSQL reports a duplicate if another session creates the table at the same time.
		if _, err := l.exec(ctx, statement); err != nil && !slices.Contains([]string{"23505", "42P07", "42710"}, sqlState(err)) {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

func (d *doneTable) checkAgain() { d.ready.Store(false) }

// keysOf returns the keys of the parts. They are sorted, so that transactions lock them in the same order and the index is filled page by page.
func keysOf(parts []*part) (keys []any) {
	sorted := slices.SortedFunc(slices.Values(parts), func(a, b *part) int { return strings.Compare(a.key, b.key) })
	for _, p := range sorted {
		if p.key != "" {
			keys = append(keys, literal(p.key))
		}
	}
	return keys
}

// add inserts the keys of the parts. It returns errKnown if one of them is there.
func (d *doneTable) add(ctx context.Context, l *link, parts []*part) error {
	for keys := range slices.Chunk(keysOf(parts), keysAtOnce) {
		added, err := l.exec(ctx, insertKeys(d.dialect, len(keys))+d.dialect.unlessKnown, keys...)
		if err != nil {
			return err
		}
		if added != int64(len(keys)) {
			return errKnown
		}
	}
	return nil
}

func insertKeys(d *dialect, n int) string {
	return "insert into understudy_done (id) values (" + d.list(n, "), (") + ")"
}

// confirm returns when the parts are as durable as a confirmed commit. A key can be visible before that, for example if its commit was
// cancelled while it waited for a synchronous replica. The log is written and replicated in order, so a later commit confirms it.
func (d *doneTable) confirm(ctx context.Context, l *link, parts []*part) error {
	for keys := range slices.Chunk(keysOf(parts), keysAtOnce) {
		found, err := l.exec(ctx, "update understudy_done set at = "+d.dialect.touch+" where id in ("+d.dialect.list(len(keys), ", ")+")", keys...)
		if err != nil {
			return fmt.Errorf("confirm the commit: %w", err)
		}
		if found != int64(len(keys)) {
			return errors.New("the server has lost a commit that was not confirmed yet")
		}
	}
	return nil
}

// remove deletes the keys of the parts.
func (d *doneTable) remove(ctx context.Context, l *link, parts []*part) error {
	for keys := range slices.Chunk(keysOf(parts), keysAtOnce) {
		if _, err := l.exec(ctx, "delete from understudy_done where id in ("+d.dialect.list(len(keys), ", ")+")", keys...); err != nil {
			return err
		}
	}
	return nil
}

// recall sets known and rows of the parts.
func (d *doneTable) recall(ctx context.Context, l *link, parts []*part) error {
	byKey := make(map[string]*part, len(parts))
	for _, p := range parts {
		p.known, byKey[p.key] = false, p
	}
	size := int64(0)
	for keys := range slices.Chunk(keysOf(parts), keysAtOnce) {
		rows, err := l.query(ctx, "select id, result from understudy_done where id in ("+d.dialect.list(len(keys), ", ")+")", keys...)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if p := byKey[row[0]]; p != nil {
				result, marked := strings.CutSuffix(row[1], storedNullMark)
				p.known, p.rows, p.err = true, []byte(result), nil
				p.jsonNull = p.jsonNull || marked
			}
			size += int64(len(row[1]))
		}
		if err := budget.CheckSize(size); err != nil {
			return err
		}
	}
	return nil
}

// keep stores the results of the parts. With an error it returns the index of the part.
func (d *doneTable) keep(ctx context.Context, l *link, parts []*part) (int, error) {
	var values [][]any
	for _, p := range parts { // all parts of a message have a key or none, and the same columns
		if p.key != "" && p.rows != nil {
			result := literal(p.rows)
			if p.jsonNull {
				result += storedNullMark
			}
			values = append(values, []any{result, literal(p.key)})
		}
	}
	return l.runAll(internal(ctx), d.dialect.keep, values, nil)
}
