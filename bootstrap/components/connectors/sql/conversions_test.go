package sql_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

// storingForms returns statements that store their only placeholder in the column v of an emptied table kept, which has a type.
func storingForms(t *testing.T, s *server, typ string) []string {
	t.Helper()
	body := "insert into kept values (1, x)"
	if s.isPostgres() {
		body = "language sql as '" + body + "'"
	}
	s.ask(t, fmt.Sprintf("drop table if exists kept; create table kept (id int primary key, v %s); "+
		"drop procedure if exists keep; create procedure keep(unused int, x %[1]s) %s", typ, body))
	forms := []string{
		"insert into kept values (1, $1)", "insert into kept (v, id) values (null, 2), ($1, 1)", "insert into kept select 1, $1", "call keep(0, $1)",
		"update kept k set v = $1 where k.id in (select 0)",
	}
	if !s.isPostgres() {
		forms = append(forms, "insert into kept values (1, nullif($1, ''))", "insert into kept set id = 1, v = coalesce($1, null)",
			"update kept k join (select 0 as n) z on z.n = k.id set k.v = $1", "call mysql.`keep`(0, $1)")
	}
	return forms
}

// store writes a message with a statement, and returns what the table then has.
func store(t *testing.T, s *server, query func(string) string, statement, value, content string, options ...string) (string, error) {
	t.Helper()
	query("delete from kept")
	query("insert into kept values (0, null)")
	p := producer(t, append(options, "url: "+s.url, "own-tables: false", s.statement(statement), fmt.Sprintf("values: [%q]", value))...)
	err := p.Produce(t.Context(), batch("m", "", content))
	must(t, p.Close(t.Context()))
	if s.isPostgres() {
		return query("select to_json(v) #>> '{}' from kept where v is not null"), err
	}
	return query("select v from kept where v is not null"), err
}

// A date gets the day that a time has in its own zone, wherever the statement has the placeholder.
func TestDayOfTime(t *testing.T) {
	const inZone = `this.at.ts_parse("2006-01-02T15:04:05Z07:00").ts_tz(this.zone)`
	eachOfThree(t, func(t *testing.T, s *server, query func(string) string) {
		for _, statement := range storingForms(t, s, "date") {
			for _, test := range [][3]string{
				{inZone, `{"at":"2026-02-28T23:00:00Z","zone":"Europe/Berlin"}`, "2026-03-01"},
				{inZone, `{"at":"2026-03-02T04:30:00Z","zone":"America/New_York"}`, "2026-03-01"},
				{inZone, `{"at":"1880-02-29T23:06:32Z","zone":"Europe/Berlin"}`, "1880-03-01"},
				{"this.at", `{"at":"2026-03-01T00:00:00+01:00"}`, "2026-03-01"},
			} {
				if got, err := store(t, s, query, statement, test[0], test[1]); err != nil || got != test[2] {
					t.Errorf("%s with %s: %q, %v", statement, test[1], got, err)
				}
			}
		}
		const midnight = `{"at":"2026-02-28T23:00:00Z","zone":"Europe/Berlin"}`
		values := fmt.Sprintf("values: [%q]", inZone)
		for _, condition := range []string{"k.v = $1", "v in ($1)", "v between '2026-03-01' and $1"} {
			count := lookup(t, "url: "+s.url, s.statement("select count(*) as n from kept k where "+condition), values, "if-ambiguous: fail")
			if got := process(t, count, midnight)[0]; got != `[{"n":1}]` {
				t.Errorf("%s: %s", condition, got)
			}
		}
		if !s.isPostgres() {
			before := lookup(t, "url: "+s.url, "statement: select count(*) as n from kept where v < ?", values)
			if got := process(t, before, `{"at":"2026-03-01T11:00:00Z","zone":"Europe/Berlin"}`)[0]; got != `[{"n":1}]` {
				t.Errorf("a day is not before its noon: %s", got)
			}
			unknown := lookup(t, "url: "+s.url, "statement: select date(?) as day", values, "if-ambiguous: fail")
			if got := process(t, unknown, midnight)[0]; !strings.Contains(got, "(content: true)") || !strings.Contains(got, "ts_format") {
				t.Errorf("a midnight for an unknown type: %s", got)
			}
		}
	})
}

// An integer refuses a fraction, wherever the statement has the placeholder.
func TestFractionForInteger(t *testing.T) {
	eachOfThree(t, func(t *testing.T, s *server, query func(string) string) {
		for _, statement := range append(storingForms(t, s, "int"), "update kept set v = coalesce(v, 0) + $1", "update kept set v = id + $1") {
			for _, value := range []string{"this.n", "this.n.number()", "this.n.string()"} {
				if got, err := store(t, s, query, statement, value, `{"n":2.5}`); !component.IsContent(err) || got != "" {
					t.Errorf("%s with %s of 2.5: %q, %v", statement, value, got, err)
				}
			}
			if got, err := store(t, s, query, statement, "this.n", `{"n":2}`); err != nil || got != "2" {
				t.Errorf("%s with 2: %q, %v", statement, got, err)
			}
		}
		if !s.isPostgres() { // a factor or a bound is not stored
			if got, err := store(t, s, query, "update kept set v = 4 * $1", "this.n", `{"n":2.5}`); err != nil || got != "10" {
				t.Errorf("a factor: %q, %v", got, err)
			}
			if got, err := store(t, s, query, "update kept set v = 1 where id < $1", "this.n", `{"n":2.5}`); err != nil || got != "1" {
				t.Errorf("a bound: %q, %v", got, err)
			}
		}
	})
}

// Text for a JSON or a binary column is refused only at if-ambiguous: fail, and only if its expression states nothing.
func TestAmbiguousText(t *testing.T) {
	eachOfThree(t, func(t *testing.T, s *server, _ func(string) string) {
		types := map[bool][]string{true: {"bytea", "jsonb"}, false: {"blob"}}[s.isPostgres()]
		for _, typ := range types {
			storingForms(t, s, typ)
			for i, test := range []struct {
				option, value string
				refused       bool
			}{
				{"guess", "this.v", false}, {"fail", "this.v", true}, {"fail", `this.v.or("")`, true}, {"fail", `json("v")`, true},
				{"fail", "this.v.string()", false}, {"fail", "this.v.bytes()", false}, {"fail", "content().string()", false},
			} {
				p := producer(t, "url: "+s.url, "if-ambiguous: "+test.option, s.statement(fmt.Sprintf("insert into kept values (%d, $1)", i)),
					fmt.Sprintf("values: [%q]", test.value))
				if err := p.Produce(t.Context(), batch(fmt.Sprint(typ, i), "", `{"v":"1234"}`)); component.IsContent(err) != test.refused || !test.refused && err != nil {
					t.Errorf("%s, %+v: %v", typ, test, err)
				}
			}
		}
	})
}

// At if-ambiguous: fail, a column does not round a field, wherever the statement has the placeholder.
func TestFieldThatWouldBeRounded(t *testing.T) {
	const fail = "if-ambiguous: fail"
	eachOfThree(t, func(t *testing.T, s *server, query func(string) string) {
		forms := append(storingForms(t, s, "decimal(10,2)"), "update kept set v = coalesce(v, 0) + $1")
		if s.isPostgres() {
			forms = append(slices.DeleteFunc(forms, func(form string) bool { return strings.HasPrefix(form, "call") }), // a parameter has no scale
				`insert into public."kept" (id, "v") values ((array[1, 2])[1], $1::numeric)`,
				"insert into kept values (0, null) on conflict (id) do update set v = $1")
		}
		for _, statement := range forms {
			if got, err := store(t, s, query, statement, "this.n", `{"n":2.555}`, fail); !component.IsContent(err) || got != "" {
				t.Errorf("%s: %q, %v", statement, got, err)
			}
		}
		for _, test := range []struct{ statement, value, n, option, want string }{
			{forms[0], "this.n", `"2.555"`, fail, ""},
			{forms[0], "this.n", "2.550", fail, "2.55"},
			{forms[0], "this.n", "0.30000000000000004", fail, "0.30"},
			{forms[0], "this.n.number()", "2.556", fail, "2.56"},
			{forms[0], "this.n * 1.19", "9.99", fail, "11.89"},
			{forms[0], "this.n", "2.555", "if-ambiguous: guess", "2.56"},
			{"update kept set v = 1 where coalesce(v, 0) < $1 or v = 0.5", "this.n", "2.555", fail, "1.00"},
		} {
			if got, err := store(t, s, query, test.statement, test.value, `{"n":`+test.n+"}", test.option); got != test.want || component.IsContent(err) != (got == "") {
				t.Errorf("%+v: %q, %v", test, got, err)
			}
		}

		p := producer(t, "url: "+s.url, "connections: 1", "groups: true", fail, s.statement("insert into kept values (7, $1)"), "values: [this.n]")
		if err := p.Produce(t.Context(), batch("m", "", `{"n":2.555}`)); !component.IsContent(err) {
			t.Errorf("with our tables: %v", err)
		}
		query(map[bool]string{true: "alter table kept alter v type decimal(10,3)", false: "alter table kept modify v decimal(10,3)"}[s.isPostgres()])
		must(t, p.Produce(t.Context(), batch("m", "", `{"n":2.555}`)))
	})
}

// A JSON null can be read, but would be written back as NULL. The JSON of MariaDB is text, which keeps the two apart.
func TestJSONNull(t *testing.T) {
	eachOfThree(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists kept")
		query("create table kept (id int primary key, v json, copied json, n decimal(5,2))")
		query("insert into kept (id, v) values (1, 'null'), (2, null), (3, '[null]')")
		for _, choice := range []string{"guess", "fail"} {
			url, ambiguous := "url: "+s.url, "if-ambiguous: "+choice
			find, update := s.statement("select id, v, n from kept where id = $1"), s.statement("update kept set copied = $1")
			read := lookup(t, url, ambiguous, find, "values: [this]", "result: row")
			for work, writesBack := range map[string]bool{
				update + "\nvalues: [this.v]":                                                                             true,
				update + "\nvalues: ['this.v.format_json()']":                                                             false,
				s.statement("update kept set n = $1") + "\nvalues: [this.n]":                                              false,
				"statements:\n- " + find + "\n  values: [this.id]\n  as: found\n- " + update + "\n  values: ['@found.v']": true,
			} {
				write := producer(t, url, ambiguous, "own-tables: false", work)
				for _, id := range []string{"1", "2", "3"} {
					rows, err := read.Process(t.Context(), batch("m", "", id))
					must(t, err)
					must(t, rows[0].Err())
					if strings.HasPrefix(work, "statements") {
						rows[0].RemoveMeta("sql_json_null")
					}
					err = write.Produce(t.Context(), rows[0])
					refused := writesBack && id == "1" && choice == "fail" && s != servers["MariaDB"]
					if (err != nil) != refused || refused && !strings.Contains(err.Error(), "null for a JSON column") {
						t.Errorf("%s, row %s, %s: %v", choice, id, work, err)
					}
				}
			}
		}
	})
}
