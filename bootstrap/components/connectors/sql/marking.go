package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// matches counts the rows with one key, and those of them that are pending because they match where. changed counts those that differ
// from the delivered row.
type matches struct{ rows, pending struct{ all, changed int } }

// reread compares rows with the table.
func (p *poller) reread(ctx context.Context, l *link, rows []*row, byKey string) ([]matches, error) {
	c, found, keys := p.config, make([]matches, len(rows)), make([][]any, len(rows))
	for i, r := range rows {
		keys[i] = []any{r.parameter}
	}
	query := fmt.Sprintf("select *, case when %s then 1 else 0 end from %s where %s%s", c.where, c.table, byKey, p.dialect.forUpdate)
	_, err := l.runAll(ctx, query, keys, func(i int, columns []column, cells [][]byte) error {
		if cells == nil {
			return nil
		}
		m, last, changed := &found[i], len(cells)-1, 0
		if fields, err := readObject(columns[:last], cells, style{}); !p.namer.byKey &&
			(err != nil || !rows[i].identity.within(identityOf(fields, columns, c.compare), rows[i].nulls)) {
			changed = 1
		}
		m.rows.all, m.rows.changed = m.rows.all+1, m.rows.changed+changed
		if string(cells[last]) == "1" {
			m.pending.all, m.pending.changed = m.pending.all+1, m.pending.changed+changed
		}
		return nil
	})
	return found, err
}

// mark marks or deletes rows, unless another row has taken the place of one.
func (p *poller) mark(ctx context.Context, l *link, rows []*row) error {
	c := p.config
	byKey := c.key + " = " + p.dialect.placeholder(1)
	found, err := p.reread(ctx, l, rows, byKey)
	if err != nil {
		return err
	}
	var unique, reused [][]any
	for i, m := range found {
		switch {
		case m.pending.all > 1:
			return fmt.Errorf("%d rows have this key: want a column that is unique as key", m.pending.all)
		case m.pending.changed > 0:
			return errChanged
		case m.rows.all == 0, m.pending.all == 0 && c.remove && m.rows.changed > 0:
		case m.rows.all > 1:
			reused = append(reused, []any{rows[i].parameter})
		default:
			unique = append(unique, []any{rows[i].parameter})
		}
	}
	text := fmt.Sprintf("update %s set %s where %s", c.table, c.mark, byKey)
	if c.remove {
		text = fmt.Sprintf("delete from %s where %s", c.table, byKey)
	}
	if _, err = l.runAll(internal(ctx), text, unique, nil); err == nil {
		_, err = l.runAll(internal(ctx), text+" and ("+c.where+")", reused, nil)
	}
	if err == nil {
		err = p.verify(ctx, l, slices.Concat(slices.Concat(unique, reused)...))
	}
	if err == nil && p.marks != nil {
		err = p.marks.record(ctx, l, rows)
	}
	return err
}

// verify fails if a row that was just marked is still pending, because it would be sent again and again.
func (p *poller) verify(ctx context.Context, l *link, marked []any) error {
	c := p.config
	for keys := range slices.Chunk(marked, keysAtOnce) {
		left, err := l.query(ctx, fmt.Sprintf("select 1 from %s where %s in (%s) and (%s) limit 1", c.table, c.key, p.dialect.list(len(keys), ", "), c.where), keys...)
		if err != nil {
			return err
		}
		if len(left) > 0 {
			return errors.New("the row still matches where afterwards: correct mark, or the trigger or policy that undoes it")
		}
	}
	return nil
}
