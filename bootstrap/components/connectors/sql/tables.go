package sql

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/plugins/component"
)

// tableUser is a component that can prove which tables its statement uses.
type tableUser interface {
	tables(ctx context.Context) (names []string, proven bool)
}

// tableUsers has the tableUser of each path in an adapter file that was opened last.
type tableUsers struct{ sync.Map }

func tableUsersOf(adapter *component.Scope) *tableUsers {
	return component.Shared(adapter, func() *tableUsers { return &tableUsers{} })
}

// Tables returns, in lower case and without schema, the names of all tables that the producer at a path changes or the service there reads,
// and possibly more. proven is false unless the statement and the catalog rule out any other table.
func Tables(ctx context.Context, adapter *component.Scope, path string) (names []string, proven bool) {
	found, _ := tableUsersOf(adapter).Load(path)
	if user, is := found.(tableUser); is {
		return user.tables(ctx)
	}
	return nil, false
}

func (g *groupWriter) tables(ctx context.Context) ([]string, bool) {
	return wordsOf(columnName(g.target.table)), wordsOf(g.target.table) != nil && g.target.facts(ctx, g.connection).builtIn
}

// related identifies the table into which the producer at a path inserts, the tables that it references, and its sequences. It returns nil
// if an insert may depend on anything else.
func related(ctx context.Context, adapter *component.Scope, path string) []string {
	found, _ := tableUsersOf(adapter).Load(path)
	g, is := found.(*groupWriter)
	if !is || !g.target.facts(ctx, g.connection).builtIn {
		return nil
	}
	return g.target.related.get(ctx, g.connection, func(l *link) ([]string, error) {
		rows, err := g.dialect.related(ctx, l, g.target.table)
		if err != nil {
			return nil, err
		}
		return slices.Concat(rows...), nil
	})
}

// reader is the tableUser of a query. Instead of parsing it, it takes each word for a possible name.
type reader struct {
	server *connection
	words  []string
	direct recent[bool]
}

func (r *reader) tables(ctx context.Context) ([]string, bool) {
	changes := func(word string) bool { return slices.Contains([]string{"insert", "update", "delete", "merge"}, word) }
	if r.words == nil || r.server.writes.Load() || slices.ContainsFunc(r.words, changes) {
		return nil, false
	}
	return r.words, r.direct.get(ctx, r.server, func(l *link) (bool, error) {
		d := r.server.dialect
		rows, err := l.query(ctx, d.indirect, slices.Repeat([]any{literal(strings.Join(r.words, ","))}, d.placeholders(d.indirect))...)
		return err == nil && len(rows) == 0, err
	})
}

var (
	plainWord  = regexp.MustCompile(`[\w$]+`)
	quotedWord = regexp.MustCompile("\"\\w+\"|`\\w+`")
	// obscure matches what can make a name differ from its word: escapes, truncation, other alphabets and the executable comments of MySQL.
	obscure = regexp.MustCompile("\"\"|``|&\"|[\\w$]{64}|[^[:ascii:]]|/\\*M?!")
)

// wordsOf returns the words of a text in lower case, or nil if it may have a name that is not among them.
func wordsOf(text string) []string {
	if obscure.MatchString(text) || strings.ContainsAny(quotedWord.ReplaceAllString(text, ""), "\"`") {
		return nil
	}
	return plainWord.FindAllString(strings.ToLower(text), -1)
}

// postgresIndirect is dialect.indirect. The user's operators and casts count wherever they are, because a statement need not name them.
const postgresIndirect = `
with words as (select unnest(string_to_array($1, ',')))
select 1 from pg_class c join pg_namespace n on n.oid = relnamespace
where lower(relname) in (table words) and (pg_table_is_visible(c.oid) or lower(nspname) in (table words))
	and (relkind not in ('r', 'm', 'i') or relrowsecurity or relhassubclass or c.oid < 16384)
union all select 1 from pg_type where oid >= 16384 and typtype = 'd' and lower(typname) in (table words)
union all select 1 from pg_proc where lower(proname) in (table words) and (oid >= 16384 or provolatile = 'v' or proname ~ '^pg_|_to_xml')
union all select 1 from pg_proc
where oid >= 16384 and provolatile <> 'i' and probin is null and oid in (select oprcode::oid from pg_operator union all select castfunc from pg_cast)`

// mysqlIndirect is dialect.indirect. An account sees all tables and functions that it may use.
const mysqlIndirect = `
select 1 from information_schema.tables
where find_in_set(lower(table_name), ?) and (table_schema = database() or find_in_set(lower(table_schema), ?))
	and not (table_type = 'BASE TABLE' and engine <=> 'InnoDB')
union all select 1 from information_schema.routines where find_in_set(lower(routine_name), ?)`
