package sql

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
)

// pipeline sends several transactions to PostgreSQL in one round trip. The server skips everything behind the first error, so the fence and
// a known key have to cause one. The commits wait neither for the disk nor for replicas.
type pipeline struct {
	link      *link
	session   *postgresSession
	statement string
	// guard is the first statement of each transaction, with its values.
	guard string
	terms [][]byte
	// visit, if not nil, gets the result of the statement for each message.
	visit visitor

	commands []command
	messages int
}

// command describes a statement in a pipeline.
type command struct {
	// name is that of the prepared statement, and "" for the user's.
	name, text string
	values     [][]byte
	formats    []int16
	// message is the index of its message, and part is set for the user's statement.
	message int
	part    *part
	// explain converts its error.
	explain func(error) error
}

func newPipeline(l *link, statement string, adapter literal, a admission) *pipeline {
	p := &pipeline{link: l, statement: statement, guard: "select set_config('synchronous_commit', 'off', true)" + postgresSettings(", set_config('%s', '%s', true)")}
	p.session, _ = l.session.(*postgresSession) // see dialect.pipelines
	p.session.described = ""
	if !a.term.IsZero() {
		p.guard += ", 1 / (count(*) / 2) from (" + postgres.readTerm + ") t where (adapter, number, node) in (($1, $3, $4), ($2, $5, $6))"
		p.terms = [][]byte{
			[]byte(adapter), []byte(a.row), strconv.AppendUint(nil, a.common.Number, 10), []byte(a.common.Node),
			strconv.AppendUint(nil, a.term.Number, 10), []byte(a.term.Node),
		}
	}
	return p
}

// add appends the transaction of a message, or nothing if it fails. numbered says that an error names its part.
func (p *pipeline) add(ctx context.Context, parts []*part, numbered bool) (err error) {
	values, formats := make([][][]byte, len(parts)), make([][]int16, len(parts))
	for i, part := range parts {
		if values[i], formats[i], err = p.session.encode(ctx, p.statement, part.values); err != nil {
			return part.blame(err, numbered)
		}
	}
	if len(parts) > 0 {
		p.addOwn("begin", "begin", asContent)
		p.addOwn("guard", p.guard, replacing("22012", errMoved), p.terms...) // division by zero
		for _, key := range keysOf(parts) {
			p.addOwn("key", insertKeys(&postgres, 1), replacing("23505", errKnown), fmt.Append(nil, key))
		}
		for i, part := range parts {
			p.commands = append(p.commands, command{
				text: p.statement, values: values[i], formats: formats[i], message: p.messages, part: part,
				explain: func(err error) error { return part.blame(err, numbered) },
			})
		}
		p.addOwn("commit", "commit", atCommit)
	}
	p.messages++
	return nil
}

// addLookup appends the read-only transaction of a message with one part, or nothing if it fails.
func (p *pipeline) addLookup(ctx context.Context, part *part) error {
	values, formats, err := p.session.encode(ctx, p.statement, part.values)
	if err != nil {
		return err
	}
	p.addOwn("read", "begin read only", asContent)
	p.addOwn("settings", selectSettings, asContent)
	p.commands = append(p.commands, command{text: p.statement, values: values, formats: formats, message: p.messages, part: part, explain: asContent})
	p.addOwn("commit", "commit", atCommit)
	p.messages++
	return nil
}

func (p *pipeline) addOwn(name, text string, explain func(error) error, values ...[]byte) {
	p.commands = append(p.commands, command{name: "understudy_" + name, text: text, values: values, message: p.messages, explain: explain})
}

func replacing(state string, meaning error) func(error) error {
	return func(err error) error {
		if sqlState(err) == state {
			return meaning
		}
		return err
	}
}

// run returns how many of the messages are committed. An error is that of the next one.
func (p *pipeline) run(ctx context.Context) (int, error) {
	if len(p.commands) == 0 {
		return p.messages, nil
	}
	wire := p.session.conn.StartPipeline(ctx)
	done, err := 0, p.send(wire)
	if err == nil {
		done, err = p.receive(ctx, wire)
	}
	err = postgresError(cmp.Or(err, wire.Close()))
	if err == nil {
		return p.messages, nil
	}
	if p.session.conn.TxStatus() != 'I' {
		p.link.rollback(ctx)
	}
	if done == len(p.commands) {
		return 0, fmt.Errorf("after the last commit: %w", err)
	}
	return p.commands[done].message, p.commands[done].explain(err)
}

// send prepares each statement once, unless that would fix its time. Behind a pooler, the server may have that of another client under the
// same name.
func (p *pipeline) send(wire *pgconn.Pipeline) error {
	prepared, reparse := map[string]bool{}, quotesNow(p.statement)
	for _, c := range p.commands {
		if !prepared[c.name] || reparse && c.part != nil {
			if prepared[c.name] = true; c.name != "" {
				wire.SendDeallocate(c.name)
			}
			wire.SendPrepare(c.name, c.text, nil)
		}
		wire.SendQueryPrepared(c.name, c.values, c.formats, nil)
	}
	return wire.Sync()
}

// readRows passes the result of the user's statement to visit.
func (p *pipeline) readRows(c *command, result *pgconn.ResultReader) error {
	if p.visit == nil || c.part == nil || len(result.FieldDescriptions()) == 0 {
		return nil
	}
	columns := p.session.columns(result.FieldDescriptions())
	err := p.visit(c.message, columns, nil)
	for err == nil && result.NextRow() {
		err = p.visit(c.message, columns, result.Values())
	}
	return err
}

// receive returns how many commands have succeeded.
func (p *pipeline) receive(ctx context.Context, wire *pgconn.Pipeline) (done int, _ error) {
	for done < len(p.commands) {
		answer, err := wire.GetResults()
		switch result := answer.(type) {
		case nil:
			return done, cmp.Or(err, io.ErrUnexpectedEOF)
		case *pgconn.ResultReader:
			if err := p.readRows(&p.commands[done], result); err != nil {
				_ = p.session.conn.Conn().Close() // the rest may be endless
				_, _ = result.Close()
				_ = wire.Close()
				_ = p.session.conn.Close(ctx)
				return done, err
			}
			tag, err := result.Close()
			if err != nil {
				return done, err
			}
			if part := p.commands[done].part; part != nil {
				part.unmatched = isUnmatched(tag)
			}
			done++
		}
	}
	return done, nil
}
