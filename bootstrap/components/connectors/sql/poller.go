package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// poller is a consumer between Open and Close. One goroutine receives, any may settle.
type poller struct {
	*connection
	config *ConsumerConfig
	namer  namer
	done   component.Deferred[*row]

	// Only the receiving goroutine uses these. next are rows that were read and not yet delivered. all is set if the last poll read all
	// remaining rows, and wasAll if any poll has. want is how many rows the next poll reads.
	next        []*row
	all, wasAll bool
	want        int
	rescan      sync.Once
	scanned     chan struct{}

	mu sync.Mutex
	// rows are the rows that were read and are not marked yet, by their keys. Guarded by mu, as the following.
	rows map[string]*rowState
	// settled are the keys that were settled during the current poll, whose result may still have their rows.
	settled map[string]bool
	// unreadable is why the last poll failed.
	unreadable error
}

// row is a row of the table as it was read.
type row struct {
	// key is the text of the key, and parameter the value by which the row is found.
	key       string
	parameter any
	content   []byte
	identity  identity
	// inherited says that the row may have been in the table before this consumer was opened.
	inherited bool
}

// rowState is what is known of a key until its row is marked.
type rowState struct {
	// busy says that the row waits in next or is in flight. Otherwise it is not taken again before until.
	busy     bool
	until    time.Time
	failures int
	// problem is why the row cannot be read or marked.
	problem error
	naming
}

const (
	// The pauses before a row that has failed is taken again.
	firstPause = time.Second
	maxPause   = time.Minute
	// restlessPause is the pause for a row that has changed in flight twice in a row.
	restlessPause = time.Hour
	// maxReadAhead is the size of the rows at which a poll takes no more.
	maxReadAhead = 8 << 20
)

func (s *rowState) postpone(problem error) {
	s.busy, s.problem = false, problem
	s.until = time.Now().Add(min(firstPause<<min(s.failures, 10), maxPause))
	s.failures++
}

// poll reads the rows that are neither busy nor postponed into next.
func (p *poller) poll(ctx context.Context) error {
	p.mu.Lock()
	clear(p.settled)
	limit := p.want + len(p.rows)
	p.mu.Unlock()
	query := fmt.Sprintf("select * from %s where %s order by %s limit %d", p.config.table, p.config.where, p.config.order, limit)
	seen, count, size := map[string]bool{}, 0, 0
	visit := func(_ int, columns []column, cells [][]byte) error {
		if cells == nil {
			return nil
		}
		if count++; size >= maxReadAhead {
			return nil
		}
		r, err := p.keyOf(columns, cells)
		if err == nil {
			seen[r.key] = true
			size += p.take(r, columns, cells)
		}
		return err
	}
	err := p.use(ctx, func(l *link) error {
		return l.transact(ctx, txWrite, func() error {
			_, err := l.run(ctx, query, [][]any{nil}, visit)
			return err
		})
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() == nil {
		p.unreadable = err
	}
	if p.all = err == nil && count < limit && size < maxReadAhead; p.all {
		p.wasAll = true
		for key, state := range p.rows {
			if !state.busy && !seen[key] && !p.settled[key] {
				delete(p.rows, key) // it was deleted or marked by others
			}
		}
	}
	most := p.config.prefetch
	if p.config.fillsGroups {
		most = max(most, component.ReadAheadFrom(ctx).Messages)
	}
	if p.want = min(2*p.want, most); size >= maxReadAhead {
		p.want = len(p.next)
	}
	return err
}

// keyOf returns a row that has only its key.
func (p *poller) keyOf(columns []column, cells [][]byte) (*row, error) {
	for _, name := range p.config.compare {
		if findColumn(columns, name) < 0 {
			return nil, fmt.Errorf("compare: table %s has no column %s", p.config.table, name)
		}
	}
	i := findColumn(columns, p.config.key)
	if i < 0 || cells[i] == nil {
		return nil, fmt.Errorf("table %s: a row has no %s: want a column that is unique and not null as key", p.config.table, p.config.key)
	}
	value, err := columns[i].form(cells[i])
	if err != nil {
		value = cells[i] // readObject reports it
	}
	return &row{key: keyText(value), parameter: columns[i].parameter(cells[i]), inherited: !p.wasAll}, nil
}

// findColumn ignores case unless a column has exactly this name: PostgreSQL folds names to lower case, and the file may not.
func findColumn(columns []column, name string) int {
	name = columnName(name)
	if i := slices.IndexFunc(columns, func(c column) bool { return c.name == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(columns, func(c column) bool { return strings.EqualFold(c.name, name) })
}

// take adds a row to next if it is due, and returns its size. A row that has no JSON form stays in the table, and does not block the others.
func (p *poller) take(r *row, columns []column, cells [][]byte) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.rows[r.key]
	if p.settled[r.key] || state != nil && (state.busy || time.Now().Before(state.until)) {
		return 0
	}
	if state == nil {
		state = &rowState{}
		p.rows[r.key] = state
	}
	fields, err := readObject(columns, cells, style{}) // the id of the message must not depend on the style
	content := fields
	if err == nil && p.config.style != (style{}) {
		content, err = readObject(columns, cells, p.config.style)
	}
	if err == nil {
		r.content, err = json.Marshal(content)
	}
	if err != nil {
		state.postpone(fmt.Errorf("the row with %s %.100q cannot be read: %w", p.config.key, r.key, err))
		p.Logger.Warn("a row is left in the table", "component", p.Path, "error", state.problem)
		return 0
	}
	r.identity, state.busy = identityOf(fields, columns, p.config.compare), true
	p.next = append(p.next, r)
	return len(r.content)
}

// name returns the message id of a busy row, and the fault with which it is delivered.
func (p *poller) name(ctx context.Context, r *row) (naming, error) {
	p.mu.Lock()
	state := p.rows[r.key]
	before := state.naming
	p.mu.Unlock()
	named, err := p.namer.name(ctx, r, before)
	if err == nil {
		p.mu.Lock()
		state.naming = named
		p.mu.Unlock()
	}
	return named, err
}

func (p *poller) settle(ctx context.Context, r *row, failure error) error {
	if failure == nil {
		return p.acknowledge(ctx, []*row{r})
	}
	return p.release(r, failure, nil)
}

// acknowledge marks rows in one transaction. If one of them may have made that fail, it marks each half separately.
func (p *poller) acknowledge(ctx context.Context, rows []*row) (first error) {
	connected := false
	err := p.use(ctx, func(l *link) error {
		connected = true
		return l.transact(ctx, txRepeatable, func() error { return p.mark(ctx, l, rows) })
	})
	if half := len(rows) / 2; err != nil && half > 0 && connected && !errors.Is(err, context.DeadlineExceeded) {
		return cmp.Or(p.acknowledge(ctx, rows[:half]), p.acknowledge(ctx, rows[half:]))
	}
	for _, r := range rows {
		first = cmp.Or(first, p.release(r, nil, err))
	}
	return first
}

// release ends the delivery of a row. A row that has failed, or cannot be marked, is taken again after a pause.
func (p *poller) release(r *row, failure, unmarked error) error {
	if unmarked != nil {
		unmarked = fmt.Errorf("%s: mark the row with %s %.100q: %w", p.config.Path, p.config.key, r.key, unmarked)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settled[r.key] = true
	switch state := p.rows[r.key]; {
	case errors.Is(unmarked, errChanged) && errors.Is(state.fault, errChanged):
		// A column such as now() in a view differs at each read, and each attempt would add a failed message.
		unmarked = fmt.Errorf("%s: the row with %s %.100q keeps changing: list the columns that identify a row in compare", p.config.Path, p.config.key, r.key)
		state.busy, state.problem, state.changed, state.until = false, unmarked, true, time.Now().Add(restlessPause)
	case errors.Is(unmarked, errChanged):
		state.busy, state.problem, state.changed = false, nil, true
		return nil
	case errors.Is(failure, component.ErrIDReused):
		state.busy, state.reused = false, true
	case failure != nil || unmarked != nil:
		state.postpone(unmarked)
	default:
		delete(p.rows, r.key)
	}
	return unmarked
}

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
			(err != nil || !rows[i].identity.within(identityOf(fields, columns, c.compare))) {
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
	return err
}

// problem returns why the consumer does not work, or not for every row; nil if it does.
func (p *poller) problem() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	problem := cmp.Or(p.unconnected(), p.unreadable)
	for _, state := range p.rows {
		problem = cmp.Or(problem, state.problem)
	}
	return problem
}
