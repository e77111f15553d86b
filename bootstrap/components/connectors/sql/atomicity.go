package sql

import (
	"context"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
)

const codeNotAtomic = "not-atomic"

// atomicity reports a statement whose effects are not committed together with the keys of its message. It is safe for concurrent use.
type atomicity struct {
	// mayCommit is set if the statement may end its transaction, as DDL and procedures of MySQL can.
	mayCommit bool
	// table is the table that a statement of MySQL changes, or "". checked is when its engine was last looked up.
	table    string
	checked  atomic.Pointer[time.Time]
	problems problem.Reporter
	// lacksRollback is set if that engine cannot roll back.
	lacksRollback atomic.Bool
}

var mysqlChange = regexp.MustCompile(`(?i)^\s*(?:insert|replace|update|delete)\s+(?:(?:low_priority|high_priority|delayed|quick|ignore|into|from)\s+)*` + mysqlTable)

func newAtomicity(c *connection, statement string, required bool) *atomicity {
	a := &atomicity{mayCommit: c.dialect.mayCommit(statement)}
	if required {
		a.problems = c.problems
	}
	if change := mysqlChange.FindStringSubmatch(maskMySQL(statement)); change != nil && c.dialect.withoutRollback != "" {
		a.table = change[1]
	}
	return a
}

// checkEngine looks for a table that cannot roll back, at most once in the lifetime of a session.
func (a *atomicity) checkEngine(ctx context.Context, l *link, query string) error {
	if last := a.checked.Load(); a.table == "" || last != nil && time.Since(*last) < lifetime {
		return nil
	}
	engines, err := l.query(ctx, query, mysqlNames(a.table, query)...)
	if err != nil && !isRefusal(err) {
		return err
	}
	a.lacksRollback.Store(len(engines) > 0)
	a.checked.Store(new(time.Now()))
	if len(engines) == 0 {
		a.problems.Clear(codeNotAtomic)
	} else {
		a.report("writes to the table "+a.table+", whose engine "+engines[0][0]+" cannot roll back", "Convert the table to InnoDB")
	}
	return nil
}

// watch calls execute in a transaction, and detects by a savepoint whether that has ended.
func (a *atomicity) watch(ctx context.Context, l *link, execute func() error) error {
	if !a.mayCommit {
		return execute()
	}
	if _, err := l.exec(ctx, "savepoint understudy"); err != nil {
		return err
	}
	if err := execute(); err != nil {
		return err
	}
	if _, err := l.exec(ctx, "release savepoint understudy"); isRefusal(err) { // the commit reports any other error
		a.report("has a statement that ends its transaction", "Remove DDL, START TRANSACTION and COMMIT from the statement and its procedures")
	}
	return nil
}

func (a *atomicity) report(cause, remedy string) {
	a.problems.Set(problem.Problem{
		Code: codeNotAtomic, Text: cause + ", so a failure can leave a message written in part or twice", Remedy: remedy + ", or set atomic: false.",
	})
}
