package sql_test

import (
	"context"
	"testing"
	"time"
)

// The consumer reads only a few rows ahead, and is not asked for more while its workflow is stuck.
func TestRowsBehindAStuckOneAreCounted(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists stuck")
		query("create table stuck (id int primary key, done_at timestamp null)")
		query("insert into stuck (id) values (1)")
		c := build(t, consumerType, env, "url: "+s.url, "table: stuck", "poll: 10ms").Consumer(nil)
		must(t, c.Open(t.Context()))
		defer func() { must(t, c.Close(context.Background())) }()
		first, err := c.Receive(t.Context())
		must(t, err)
		query("insert into stuck (id, done_at) values (2, null), (3, null), (4, now())")
		rows, exact := c.Pending()
		for deadline := time.Now().Add(time.Minute); rows == 0 && time.Now().Before(deadline); rows, exact = c.Pending() {
			time.Sleep(100 * time.Millisecond)
		}
		if rows != 3 || !exact {
			t.Errorf("got %d, %t; want exactly 3 rows", rows, exact)
		}
		must(t, first.Settle(t.Context(), nil))
		if rows, _ := c.Pending(); rows != 0 {
			t.Errorf("the count of %d rows has outlasted the stall", rows)
		}
	})
}
