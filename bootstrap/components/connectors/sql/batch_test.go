package sql_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

func numberedParts(n int) []string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(`{"id":%d,"name":"item %[1]d"}`, i+1)
	}
	return parts
}

// Any statement takes few round trips for many parts. A bad part is named, and nothing is written in part or twice.
func TestPartsAreBatched(t *testing.T) {
	skipIfShort(t)
	each(t, func(t *testing.T, s *server, query func(string) string) {
		const n = 2500
		query("drop table if exists items")
		query("create table items (id int primary key, name varchar(20), updates int not null default 0)")
		link := newRelay(t, s.url)
		options := []string{"url: " + link.url, "values: [this.name, this.id]", "timeout: 10m"}
		batched := func(what string, work func()) {
			before := link.roundTrips.Load()
			if work(); link.roundTrips.Load()-before > n/5 {
				t.Errorf("%s: %d round trips for %d parts", what, link.roundTrips.Load()-before, n)
			}
		}
		insert := producer(t, append(options, s.statement("insert into items (name, id) values ($1, $2) -- a comment"))...)
		for _, bad := range []int{1, 17, 1333, n} {
			parts := numberedParts(n)
			parts[bad-1] = `{"id":0,"name":"longer than the column allows"}`
			if err := insert.Produce(t.Context(), batch("load", "7:a", parts...)); !component.IsContent(err) || !strings.Contains(err.Error(), fmt.Sprintf("part %d:", bad)) {
				t.Errorf("part %d is bad: %v", bad, err)
			}
		}
		if got := query("select (select count(*) from items) + (select count(*) from understudy_done)"); got != "0" {
			t.Errorf("failed messages left %s rows", got)
		}
		update := producer(t, append(options, s.statement("update items set name = $1, updates = updates + 1 where id = $2;"))...)
		for _, parts := range []int{n / 2, n, n} { // a part of the message, all of it, and a repeat
			batched("insert", func() { must(t, insert.Produce(t.Context(), batch("load", "7:a", numberedParts(parts)...))) })
			batched("update", func() { must(t, update.Produce(t.Context(), batch("update", "7:a", numberedParts(parts)...))) })
		}
		if got := query("select count(*) from items where updates = 1 and name = concat('item ', id)"); got != fmt.Sprint(n) {
			t.Errorf("%s rows are right", got)
		}
	})
}

// MySQL has no compound statements, so an insert gets several rows.
func TestBatchesOfMySQL(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		if s.isPostgres() {
			return
		}
		const n = 1000
		query("drop table if exists items")
		query("create table items (id int primary key, name varchar(20))")
		link := newRelay(t, s.url)
		link.asMySQL.Store(true)
		p := producer(t, "url: "+link.url, "statement: insert into items values (?, ?)", "values: [this.id, this.name]", "timeout: 10m")
		parts := numberedParts(n)
		parts[29] = parts[20]
		if err := p.Produce(t.Context(), batch("m", "7:a", parts...)); !component.IsContent(err) || !strings.Contains(err.Error(), "part 30:") {
			t.Errorf("a duplicate key in part 30: %v", err)
		}
		must(t, p.Produce(t.Context(), batch("m", "7:a", numberedParts(n)...)))
		if got := query("select count(*) from items where name = concat('item ', id)"); got != fmt.Sprint(n) || link.roundTrips.Load() > n/4 {
			t.Errorf("%s rows in %d round trips", got, link.roundTrips.Load())
		}
	})
}

// Each part gets its own result, and a part that fails does not affect the others.
func TestLookupsAreBatched(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		const n = 2000
		query("drop table if exists pairs")
		query("create table pairs (id int, v int)")
		query("insert into pairs values (1, 10), (300, 1), (300, 2), (301, 30), (2000, 40)")
		link := newRelay(t, s.url)
		find := lookup(t, "url: "+link.url, s.statement("select (select v from pairs where id = $1) as v"), "values: [this.id]", "timeout: 10m")
		parts := numberedParts(n)
		parts[4] = "not JSON"
		for i, got := range process(t, find, parts...) {
			want := map[int]string{1: `[{"v":10}]`, 5: "error (content: true)", 300: "error (content: true)", 301: `[{"v":30}]`, n: `[{"v":40}]`}[i+1]
			if want == "" {
				want = `[{"v":null}]`
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("part %d: %s, want %s", i+1, got, want)
			}
		}
		if trips := link.roundTrips.Load(); trips > n/4 {
			t.Errorf("%d round trips for %d parts", trips, n)
		}
	})
}

func TestSingleLookupTakesOneRoundTrip(t *testing.T) {
	each(t, func(t *testing.T, s *server, _ func(string) string) {
		if !s.isPostgres() {
			t.Skip("it has no pipelines")
		}
		const n = 200
		link := newRelay(t, s.url)
		find := lookup(t, "url: "+link.url, s.statement("select 6 / $1 as v, current_setting('transaction_read_only') as w"), "values: [this]")
		if got := process(t, find, "0")[0]; !strings.Contains(got, "error (content: true)") {
			t.Errorf("a division by zero: %s", got)
		}
		for range n {
			if got := process(t, find, "3")[0]; got != `[{"v":2,"w":"on"}]` {
				t.Fatal(got)
			}
		}
		if trips := link.roundTrips.Load(); trips >= 2*n {
			t.Errorf("%d round trips for %d messages", trips, n)
		}
	})
}

// Workers share a single connection.
func TestOneConnection(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists single")
		query("create table single (id int primary key, done_at timestamp null)")
		options := []string{"url: " + s.url, "connections: 1", "timeout: 1m"}
		p := producer(t, append(options, s.statement("insert into single (id) values ($1)"), "values: [this]")...)
		writing := lookup(t, append(options, s.statement("insert into single (id) values ($1) returning id"), "values: [this]")...)
		var workers sync.WaitGroup
		for i := range 4 {
			workers.Go(func() {
				id := fmt.Sprint(i)
				_, err := writing.Process(ports.Attempt{MessageID: id, Term: "7:a"}.In(t.Context()), batch(id, "", "-1"+id))
				if err = errors.Join(err, p.Produce(t.Context(), batch(id, "7:a", id))); err != nil {
					t.Error(err)
				}
			})
		}
		workers.Wait()
		c := consumer(t.Context(), t, append(options, "table: single")...)
		for range 8 {
			must(t, receive(t, c).Settle(t.Context(), nil))
		}
		if got := query("select count(done_at) from single"); got != "8" {
			t.Errorf("%s rows are marked", got)
		}
	})
}

// The ids and results that version 0.2.0 has stored are recognised.
func TestIDsOfEarlierVersions(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists earlier")
		query("create table earlier (id int)")
		options := []string{"url: " + s.url, s.statement("insert into earlier values ($1) returning id"), "values: [this]"}
		p := producer(t, options...)
		for name, result := range map[string]string{"m": "null", "m!/3": "null", "\x00step\x000\x00m": `'[{"id":7}]'`, "\x00step\x001\x00m": "'null'"} {
			query(fmt.Sprintf("insert into understudy_done (id, result) values ('%x', %s)", sha256.Sum256([]byte("shop\x00"+name)), result))
		}
		must(t, p.Produce(t.Context(), batch("m", "7:a", "1", "2", "3")))
		out, err := lookup(t, options...).Process(ports.Attempt{MessageID: "m", Step: "step"}.In(begunEarlier(t)), batch("m", "", "4", "5", "6"))
		must(t, err)
		if got := fmt.Sprint(contents(t, out[0]), strings.Fields(query("select id from earlier order by id"))); got != `[[{"id":7}] 5 [{"id":6}]] [2 6]` {
			t.Error(got)
		}
	})
}

// A result without an end is a content fault, and a row that is too large does not block the consumer.
func TestResultsAreBounded(t *testing.T) {
	defer budget.SetLimits(budget.CurrentLimits())
	budget.SetLimits(budget.Limits{Size: 100 << 10, Parts: 1000})
	each(t, func(t *testing.T, s *server, query func(string) string) {
		endless := "select seq from seq_1_to_1000000000000 limit ?"
		if s.isPostgres() {
			endless = "select generate_series(1, 1000000000000) limit $1"
		}
		find := lookup(t, "url: "+s.url, "statement: "+endless, "values: [this.int64()]", "timeout: 1m")
		if _, err := find.Process(t.Context(), batch("m", "", "1000000000000")); !component.IsContent(err) || !strings.Contains(err.Error(), "larger than") {
			t.Errorf("an endless result: %v", err)
		}
		if got := process(t, find, "1"); !strings.HasSuffix(got[0], ":1}]") {
			t.Errorf("after it: %s", got)
		}
		if got := process(t, lookup(t, "url: "+s.url, "statement: select 1 as id, 2 as id"), "x"); !strings.Contains(got[0], "two columns") {
			t.Errorf("two columns with one name: %s", got)
		}

		query("drop table if exists large")
		query("create table large (id int primary key, a text, b text, done_at timestamp null)")
		query("insert into large (id, a, b) values (1, repeat('x', 60000), repeat('y', 60000)), (2, 'x', 'y')")
		c := consumer(t.Context(), t, "url: "+s.url, "table: large")
		if d := receive(t, c); !strings.Contains(d.MessageID, "@2-") || c.Unconnected() != nil {
			t.Errorf("%s, %v", d.MessageID, c.Unconnected())
		}
	})
}

// begunEarlier returns the context of a step for a message that began with the format version of 0.3.0.
func begunEarlier(t *testing.T) context.Context {
	return ports.WithCall(t.Context(), func(c *ports.Call) { c.Format = func() ports.FormatVersion { return component.FormatRows } })
}
