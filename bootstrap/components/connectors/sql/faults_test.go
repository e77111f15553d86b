package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/plugins/component"
)

// faultCase is a schema for the table f, and a statement that succeeds for the value 1 and fails for 2. Without a statement it inserts into f.
type faultCase struct{ name, schema, statement string }

func postgresTrigger(when, body string) string {
	return "create table f (v int); create function g() returns trigger language plpgsql as $$ declare x int; begin if new.v = 2 then " + body +
		"; end if; return new; end $$; create constraint trigger g after insert on f " + when + " for each row execute function g()"
}

func mariaDBTrigger(body string) string {
	return "create table f (v int);\ndelimiter //\ncreate trigger g before insert on f for each row begin declare x int; if new.v = 2 then " + body + "; end if; end//"
}

const twoRows = "(select 1 as n union all select 2) t"

var postgresFaults = []faultCase{
	{name: "deferred foreign key", schema: "create table p (v int primary key); insert into p values (1); create table f (v int references p initially deferred)"},
	{name: "deferred unique", schema: "create table f (v int unique initially deferred); insert into f values (2)"},
	{name: "deferred trigger", schema: postgresTrigger("initially deferred", "raise exception 'no'")},
	{name: "exclusion", schema: "create table f (v int, exclude (v with =)); insert into f values (2)"},
	{name: "own SQLSTATE", schema: postgresTrigger("", "raise sqlstate 'ZX001'")},
	{name: "raise of another class", schema: postgresTrigger("", "raise feature_not_supported")},
	{name: "assert", schema: postgresTrigger("", "assert false")},
	{name: "into strict", schema: postgresTrigger("", "select 1 into strict x where false")},
	{name: "case", schema: postgresTrigger("", "case new.v when 1 then null; end case")},
	{name: "check option", schema: "create table p (v int); create view f as select * from p where v = 1 with check option"},
	{name: "partition", schema: "create table f (v int) partition by list (v); create table p partition of f for values in (1)"},
	{name: "subquery", schema: "create table f (v int)", statement: "insert into f values ((select n from " + twoRows + " where n <= $1))"},
	{
		name: "row security", statement: "insert into f select $1::int where set_config('role', 'pg_write_all_data', true) is not null and put($1::int)",
		schema: "create table f (v int); create table p (v int); alter table p enable row level security; create policy one on p using (v = 1); " +
			"create function put(n int) returns boolean language plpgsql as $$ begin insert into p values (n); return true; end $$",
	},
}

var mariaDBFaults = []faultCase{
	{name: "foreign key", schema: "create table p (v int primary key); insert into p values (1); create table f (v int, foreign key (v) references p (v))"},
	{name: "unique", schema: "create table f (v int unique); insert into f values (2)"},
	{name: "signal", schema: mariaDBTrigger("signal sqlstate '45000' set mysql_errno = 30001")},
	{name: "own SQLSTATE", schema: mariaDBTrigger("signal sqlstate 'ZX001'")},
	{name: "into", schema: mariaDBTrigger("select n into x from " + twoRows)},
	{name: "case", schema: mariaDBTrigger("case new.v when 1 then set x = 1; end case")},
	{name: "check option", schema: "create table p (v int); create view f as select * from p where v = 1 with check option"},
	{name: "partition", schema: "create table f (v int) partition by list (v) (partition one values in (1))"},
	{name: "subquery", schema: "create table f (v int)", statement: "insert into f values ((select n from " + twoRows + " where n <= ?))"},
	{name: "division", schema: "create table f (v int)", statement: "insert into f values (1 / (2 - ?))"},
	{name: "date", schema: "create table f (v date)", statement: "insert into f values (str_to_date(concat('2026-', ?, '2-01'), '%Y-%m-%d'))"},
}

// Whatever the values cause is a content fault, also at the commit, and the next message is written.
func TestContentFaults(t *testing.T) {
	skipIfShort(t)
	each(t, func(t *testing.T, s *server, _ func(string) string) {
		cases, fresh, url := mariaDBFaults, "drop database if exists faults; create database faults; use faults; ", strings.TrimSuffix(s.url, "mysql")+"faults"
		if s.isPostgres() {
			cases, fresh, url = postgresFaults, "drop schema if exists faults cascade; create schema faults; set search_path = faults; ", s.url+"&search_path=faults"
		}
		for _, test := range cases {
			t.Run(test.name, func(t *testing.T) {
				s.ask(t, fresh+test.schema)
				if test.statement == "" {
					test.statement = "insert into f values ($1)"
				}
				p := producer(t, "url: "+url, s.statement(test.statement), "values: [this]")
				if err := p.Produce(t.Context(), batch("bad", "7:a", "2")); !component.IsContent(err) {
					t.Errorf("want a content fault: %v", err)
				}
				must(t, p.Produce(t.Context(), batch("good", "7:a", "1")))
			})
		}
		// Every message would fail like this, so none is stored as failed.
		s.ask(t, fresh+"create table f (v int); create table p (v int)")
		wrong := []string{"insert into missing values ($1)", "insert into f select v from f, p where 1 = $1", "insert into f values ($1, 2)"}
		if s.isPostgres() {
			wrong = append(wrong, "insert into f values ('x'), ($1)")
		}
		for _, statement := range wrong {
			p := producer(t, "url: "+url, s.statement(statement), "values: [this]")
			if err := p.Produce(t.Context(), batch("any", "7:a", "1", "1")); err == nil || component.IsContent(err) {
				t.Errorf("%s: %v", statement, err)
			}
		}
	})
}

// No error has a piece of the password, even if the drivers take that piece for the host, the database or a parameter.
func TestPasswordsStayOutOfErrors(t *testing.T) {
	each(t, func(t *testing.T, s *server, _ func(string) string) {
		scheme, rest, _ := strings.Cut(s.url, "://")
		_, rest, _ = strings.Cut(rest, "@")
		address, _, _ := strings.Cut(rest, "/")
		// Wherever a driver splits these, the host is the server of this test.
		for _, login := range []string{
			"nobody:SECRET", "nobody:SECRET%zz", "nobody:SECRET x", address + "/SECRET", address + "?SECRET", address + "/?SECRET=SECRET", address + "#SECRET",
			"nobody:SECRET@" + address + "/SECRET",
		} {
			built, err := bridgetest.Try(serviceType, env, fmt.Sprintf("url: '%s://%s@%s'", scheme, login, rest), "statement: select * from missing", "timeout: 100ms")
			text := fmt.Sprint(err)
			if err == nil {
				made := built.Service()
				text = process(t, made, "x")[0]
				must(t, made.Close(t.Context()))
			}
			if text == "x" || strings.Contains(strings.ToUpper(text), "SECRET") {
				t.Errorf("%s: %s", login, text)
			}
		}
	})
}
