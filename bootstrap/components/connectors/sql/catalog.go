package sql

import (
	"context"
	"strings"
	"sync"
	"time"
)

// tableFacts is what the catalog proves about a table. The zero value proves nothing.
type tableFacts struct {
	// passive says that a write runs no code of the user, is checked immediately and without the table's other rows, and can be rolled back.
	// Unique keys are the exception: no later insert makes a duplicate acceptable.
	passive bool
	// plainColumns says that no default, check or type depends on the transaction. Sequences count as plain, because they may have gaps anyway.
	plainColumns bool
}

// catalog looks up one table. It is safe for concurrent use.
type catalog struct {
	// table is as a statement has it, or "".
	table string

	mu    sync.Mutex // guards the following
	known tableFacts
	read  time.Time
}

// facts returns a result that is at most checkEvery old.
func (c *catalog) facts(ctx context.Context, server *connection) tableFacts {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.table == "" || time.Since(c.read) < checkEvery {
		return c.known
	}
	c.known = tableFacts{}
	if server.unconnected() != nil {
		return c.known
	}
	_ = server.use(ctx, func(l *link) error { // the write that follows reports what is wrong with the server
		rows, err := server.dialect.passive(ctx, l, c.table)
		if err == nil && len(rows) == 1 {
			c.known = tableFacts{passive: true, plainColumns: rows[0][0] == "1"}
		}
		return err
	})
	c.read = time.Now()
	return c.known
}

// postgresPassive implements dialect.passive. Objects below the OID 16384 are built in. The catalog records no dependency on built-in
// functions, so those of an expression are taken from its stored tree.
func postgresPassive(ctx context.Context, l *link, table string) ([][]string, error) {
	return l.query(ctx, `
select (not exists (select from pg_attribute a join pg_type t on t.oid = a.atttypid where a.attrelid = c.oid and t.oid >= 16384 and t.typtype <> 'e')
	and not exists (
		select from (select adbin::text from pg_attrdef where adrelid = c.oid union all select conbin::text from pg_constraint where conrelid = c.oid) e (tree)
		where tree ~ 'SQLVALUEFUNCTION|COERCEVIAIO|COERCETODOMAIN' or exists (
			select from regexp_matches(tree, 'funcid ([0-9]+)', 'g') m join pg_proc p on p.oid = m[1]::oid
			where p.oid >= 16384 or p.provolatile <> 'i' and p.proname not in ('nextval', 'gen_random_uuid', 'clock_timestamp'))))::int
from pg_class c
where c.oid = to_regclass($1) and c.relkind = 'r' and not (c.relhasrules or c.relrowsecurity or c.relhassubclass)
	and not exists (select from pg_trigger where tgrelid = c.oid and (tgdeferrable or not tgisinternal or tgconstrrelid = c.oid))`, literal(table))
}

// mysqlPassive implements dialect.passive. An account without the privilege TRIGGER sees no triggers, except in the versions of MariaDB
// that hide only their action_statement. In MySQL, a batch is one statement, and so has one current_timestamp.
func mysqlPassive(ctx context.Context, l *link, table string) ([][]string, error) {
	const (
		schema  = "coalesce(nullif(?, ''), database())"
		named   = "table_schema = " + schema + " and table_name = ?"
		granted = "privilege_type = 'TRIGGER' and replace(grantee, '''', '') = current_user()"
		query   = `
select version() like '%MariaDB%' or not exists (select 1 from information_schema.columns where ` + named + ` and concat(column_default, extra) rlike 'CURRENT_|GENERATED')
from information_schema.tables t
where ` + named + ` and table_type = 'BASE TABLE' and engine = 'InnoDB'
	and not exists (select 1 from information_schema.key_column_usage where ` + named + ` and referenced_table_name = table_name)
	and not exists (select 1 from information_schema.triggers where event_object_schema = ` + schema + ` and event_object_table = ?)
	and (version() like '%MariaDB%' and exists (select 1 from information_schema.columns
			where table_schema = 'information_schema' and table_name = 'TRIGGERS' and column_name = 'ACTION_STATEMENT' and is_nullable = 'YES')
		or exists (select 1 from information_schema.user_privileges where ` + granted + `)
		or exists (select 1 from information_schema.schema_privileges p where ` + granted + ` and t.table_schema like p.table_schema)
		or exists (select 1 from information_schema.table_privileges where ` + granted + ` and ` + named + `))`
	)
	return l.query(ctx, query, mysqlNames(table, query)...)
}

// mysqlNames returns the schema, which may be "", and the name of a table for each pair of placeholders in a query.
func mysqlNames(table, query string) (values []any) {
	schema := table[:max(0, strings.LastIndexByte(table, '.'))]
	for range strings.Count(query, "?") / 2 {
		values = append(values, literal(columnName(schema)), literal(columnName(table)))
	}
	return values
}
