package sql_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

// produceGroup returns the indexes of the refused messages.
func produceGroup(t *testing.T, p ports.Producer, id string, contents ...string) (refused []int) {
	t.Helper()
	var writes []ports.Write
	for i, content := range contents {
		writes = append(writes, ports.Write{Context: t.Context(), Batch: batch(id+strconv.Itoa(i), "7:a", content)})
	}
	for done := 0; done < len(writes); {
		for _, err := range bridge.ForwardGroup(t.Context(), p, ports.Group{Writes: writes[done:]}, len(writes)-done) {
			if errors.Is(err, component.ErrNotAttempted) {
				break
			}
			if component.IsContent(err) {
				refused, err = append(refused, done), nil
			}
			must(t, err)
			done++
		}
	}
	return refused
}

// A refusal neither loses nor repeats the other messages, also if it comes at the commit, or if the server cannot roll back.
func TestGroupWithARefusal(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("create schema if not exists shop")
		const insert = "insert into shop.grouped values ($1)"
		cases := [][2]string{{"(n int unique deferrable initially deferred)", insert}}
		if !s.isPostgres() {
			query("drop procedure if exists add_grouped")
			query("create procedure add_grouped(x int) begin insert into shop.grouped values (x); commit; end")
			cases = [][2]string{{"(n int unique) engine=MyISAM", insert}, {"(n int unique)", "call add_grouped($1)"}}
		}
		for _, c := range cases {
			query("drop table if exists shop.grouped")
			query("create table shop.grouped " + c[0])
			refused := produceGroup(t, producer(t, "url: "+s.url, s.statement(c[1]), "values: this"), c[0], "1", "2", "2", "3", "4")
			if got := query("select n from shop.grouped order by n"); got != "1\n2\n3\n4" || !slices.Equal(refused, []int{2}) {
				t.Errorf("%s: refused %v, and the table has %q", c, refused, got)
			}
		}
	})
}

func TestGroupSharesATransaction(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists grouped")
		query("create table grouped (n bigint)")
		// In MySQL, the keys of all messages of a transaction are there before its first row.
		value := map[bool]string{true: "txid_current()", false: "(select count(*) from understudy_done)"}[s.isPostgres()]
		produceGroup(t, producer(t, "url: "+s.url, s.statement("insert into grouped values ("+value+")")), "shared", "1", "2", "3")
		if got := query("select count(*), count(distinct n) from grouped"); got != "3|1" {
			t.Errorf("rows and transactions: %s", got)
		}
	})
}

func TestGroupAcknowledgementLeavesAChangedRow(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists grouped")
		query("create table grouped (id int primary key, n int)")
		query("insert into grouped values (1, 1), (2, 1), (3, 1), (4, 1), (5, 1)")
		c := consumer(t.Context(), t, "url: "+s.url, "table: grouped", "where: n > 0", "when-done: delete", "groups: true")
		deferring := ports.WithCall(t.Context(), func(c *ports.Call) { c.Deferring = true })
		var last *ports.Delivery
		for range 5 {
			last = receive(t, c)
			must(t, last.Settle(deferring, nil))
		}
		query("update grouped set n = 2 where id = 2")
		must(t, last.Flush(t.Context()))
		if got := query("select id, n from grouped"); got != "2|2" {
			t.Errorf("the table has %q", got)
		}
	})
}

func TestWithoutGroupsEachRowIsMarkedAlone(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists grouped")
		query("create table grouped (id int primary key)")
		query("insert into grouped values (1), (2)")
		c := consumer(t.Context(), t, "url: "+s.url, "table: grouped", "where: id > 0", "when-done: delete")
		must(t, receive(t, c).Settle(ports.WithCall(t.Context(), func(c *ports.Call) { c.Deferring = true }), nil))
		if got := query("select id from grouped"); got != "2" {
			t.Errorf("the table has %q", got)
		}
	})
}

// A row that is cancelled before it has been read is not delivered, so prefetch decides how late a row can be cancelled.
func TestPrefetchInAWorkflowWithGroups(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		ahead := ports.WithCall(t.Context(), func(c *ports.Call) { c.Ahead = 1024 })
		for _, groups := range []bool{false, true} {
			query("drop table if exists grouped")
			query("create table grouped (id int primary key)")
			query("insert into grouped values (1), (2), (3), (4)")
			c := consumer(t.Context(), t, "url: "+s.url, "table: grouped", "where: id > 0", "when-done: delete", "prefetch: 1", "groups: "+strconv.FormatBool(groups))
			for _, want := range []string{"1", "2", "4"} {
				d, err := c.Receive(ahead)
				must(t, err)
				if got := d.Batch.Meta("sql_key"); got != want || d.Ungrouped == groups {
					t.Errorf("groups %t: got row %s, want %s; ungrouped %t", groups, got, want, d.Ungrouped)
				}
				if must(t, d.Settle(t.Context(), nil)); want == "2" {
					query("delete from grouped where id = 3")
				}
			}
		}
	})
}
