package sql

import (
	"context"
	"errors"
	"fmt"
	"regexp"
)

var (
	// plainStatement matches a statement that the server can check without running it, and that leaves the schema as it is.
	plainStatement = regexp.MustCompile(`(?i)^[\s(]*(?:select|with|insert|replace|update|delete|merge)\b`)
	// changingStatement matches one that certainly writes.
	changingStatement = regexp.MustCompile(`(?i)^\s*(?:insert|replace|update|delete|merge)\b`)
	// preparingQuery matches a query that may create a table or change the search path or the role.
	preparingQuery = regexp.MustCompile(`(?is)^\s*select\b.*\b(?:into|set_config)\b`)
)

// verifyStatements has the server check the syntax, the names and the privileges of statements. It stops at a statement that may create what
// later ones use.
func verifyStatements(ctx context.Context, l *link, d *dialect, texts []string) error {
	for i, text := range texts {
		if !plainStatement.MatchString(d.mask(text)) || d.isSeveral(text) {
			break
		}
		if err := l.verify(ctx, text); err != nil && len(texts) > 1 {
			return inStatement(err, i)
		} else if err != nil {
			return fmt.Errorf("statement: %w", err)
		}
		if preparingQuery.MatchString(d.mask(text)) {
			break
		}
	}
	return nil
}

// verifyTables checks that a writer can use or create its tables. It creates nothing.
func verifyTables(ctx context.Context, l *link, d *dialect, config WriterConfig) error {
	_, err := l.exec(ctx, findTables)
	missing := sqlState(err) == "42P01" || sqlState(err) == "42S02"
	switch {
	case err == nil:
		err = l.verify(ctx, insertKeys(d, 1))
		if err == nil && config.fenced {
			err = l.verify(ctx, d.setTerm)
		}
	case !missing || !config.create:
	case d.mayCreate == "":
		err = l.verify(ctx, d.tables[0])
	default:
		var rows [][]string
		if rows, err = l.query(ctx, d.mayCreate); err == nil && len(rows) == 0 {
			return fmt.Errorf("understudy_fence or understudy_done is missing, and the account may not create it; %s", adviceOnTables)
		}
	}
	if isRefusal(err) {
		return fmt.Errorf("use understudy_fence and understudy_done: %w; %s", err, adviceOnTables)
	}
	return err
}

func (l *link) verify(ctx context.Context, text string) error {
	limited, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.session.verify(limited, text)
}

// verify also has the statement planned, because PostgreSQL checks privileges only then. Other errors of that may be caused by the NULLs.
func (s *postgresSession) verify(ctx context.Context, text string) error {
	description, err := s.conn.Prepare(ctx, "", text, nil)
	if err != nil {
		return postgresError(err)
	}
	plan := s.conn.ExecParams(ctx, "explain verbose "+text, make([][]byte, len(description.ParamOIDs)), nil, nil, nil).Read()
	if err = postgresError(plan.Err); err == nil {
		err = s.verifySequences(ctx, plan.Rows)
	}
	if _, reported := errors.AsType[*serverError](err); reported && sqlState(err) != "42501" {
		return nil
	}
	return err
}

// nextValue captures a sequence in a plan, such as that of a serial column. That of an identity column has no cast, and needs no privilege.
var nextValue = regexp.MustCompile(`\bnextval\('([^']+)'::regclass\)`)

// verifySequences checks the privilege on the sequences in a plan, which PostgreSQL does only when it takes a value.
func (s *postgresSession) verifySequences(ctx context.Context, plan [][][]byte) error {
	for _, line := range plan {
		for _, match := range nextValue.FindAllSubmatch(line[0], -1) {
			denied := s.conn.ExecParams(ctx, "select 1 where not has_sequence_privilege($1::text, 'usage, update')", match[1:], nil, nil, nil).Read()
			if denied.Err != nil {
				return postgresError(denied.Err)
			}
			if len(denied.Rows) > 0 {
				return fmt.Errorf("permission denied for sequence %s; have an administrator grant usage on it", match[1])
			}
		}
	}
	return nil
}

func (s *mysqlSession) verify(ctx context.Context, text string) error {
	_, err := s.prepare(ctx, text)
	return err
}
