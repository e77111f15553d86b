package sql

import (
	"context"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// member is one message of a group.
type member struct {
	parts  []*part
	term   string
	result error
}

// groupWriter decides which messages share a transaction. It is safe for concurrent use.
type groupWriter struct {
	*writer
	// commits is set if the statement may commit, as a procedure of MySQL can. That would record the keys of unwritten messages.
	commits bool

	mu sync.Mutex // guards the following
	// size is the most messages in a transaction. It stays small for a slow statement, whose locks are held until the commit.
	size int
	// alone is set while each message needs its own transaction. That is decided again at review.
	alone  bool
	review time.Time
}

const reviewEvery = time.Minute

func newGroupWriter(w *writer) *groupWriter {
	return &groupWriter{writer: w, commits: w.dialect.mayCommit(w.statement), size: firstBatch}
}

// writeGroup sets the results of the messages that it attempts.
func (g *groupWriter) writeGroup(ctx context.Context, members []*member) {
	for start := time.Now(); len(members) > 0; {
		n := g.share(ctx, len(members))
		began := time.Now()
		if !g.isolate(ctx, members[:n]) {
			return
		}
		if g.resize(n, time.Since(began)); time.Since(start) > component.GroupTime {
			return
		}
		members = members[n:]
	}
}

// isolate writes messages in one transaction, and each half separately if the server refuses that: an error at the commit does not
// show which message has caused it. It reports whether later messages may follow.
func (g *groupWriter) isolate(ctx context.Context, members []*member) bool {
	var parts []*part
	for _, m := range members {
		parts = append(parts, m.parts...)
	}
	shared := len(members) > 1
	err := g.write(ctx, parts, members[0].term, shared)
	if shared && isConflict(err) {
		g.setAlone(true, "error", err)
	}
	if half := len(members) / 2; shared && (failsAgain(err) || isRefusal(err) || isConflict(err)) {
		return g.isolate(ctx, members[:half]) && g.isolate(ctx, members[half:])
	}
	for _, m := range members {
		m.result = err
	}
	return err == nil || failsAgain(err)
}

// share returns how many of the waiting messages go into the next transaction.
func (g *groupWriter) share(ctx context.Context, waiting int) int {
	if waiting == 1 || g.commits {
		return 1
	}
	g.mu.Lock()
	size, alone, due := g.size, g.alone, time.Now().After(g.review)
	g.mu.Unlock()
	if due {
		var tables [][]string // such a table would keep the rows before a refused one, and get them again
		if query := g.dialect.withoutRollback; query != "" && g.use(ctx, func(l *link) (err error) {
			tables, err = l.query(ctx, query, literal(g.statement))
			return err
		}) != nil {
			return 1
		}
		alone = len(tables) > 0
		g.setAlone(alone, "table-without-transactions", tables)
	}
	if alone {
		return 1
	}
	return min(size, waiting)
}

func (g *groupWriter) setAlone(alone bool, reason ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if alone && !g.alone {
		g.Logger.With(reason...).Info("each message gets its own transaction for now", "component", g.Path)
	}
	g.alone, g.review = alone, time.Now().Add(reviewEvery)
}

// resize adapts size to the time that n messages have taken.
func (g *groupWriter) resize(n int, took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if took > component.GroupTime {
		g.size = max(n/2, 1)
	} else if took < component.GroupTime/2 {
		g.size = max(g.size, 2*n)
	}
}
