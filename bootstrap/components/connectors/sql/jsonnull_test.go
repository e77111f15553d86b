package sql_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestJSONNullInAStoredResult(t *testing.T) {
	eachOfThree(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists kept")
		query("create table kept (id int primary key, v json, n int)")
		query("insert into kept values (1, 'null', 0), (2, null, 0)")
		take := lookup(t, "url: "+s.url, "if-ambiguous: fail", "result: row",
			"statements:\n- statement: update kept set n = n + 1\n- "+s.statement("select v from kept where id = $1")+"\n  values: [this]")
		for _, id := range []string{"1", "1", "2", "2"} {
			rows, err := take.Process(ports.Attempt{MessageID: "null-" + id}.In(t.Context()), batch("null-"+id, "", id))
			must(t, err)
			must(t, rows[0].Err())
			if marked := rows[0].Meta("sql_json_null") != ""; marked != (id == "1" && s != servers["MariaDB"]) {
				t.Errorf("row %s is marked: %t", id, marked)
			}
		}
		if runs := query("select max(n) from kept"); runs != "2" {
			t.Errorf("the statements have run %s times", runs)
		}
	})
}
