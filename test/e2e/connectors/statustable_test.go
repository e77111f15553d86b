//go:build unix

package connectors_test

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/testserver"
)

// payment is a row of a status table. Round counts its resets.
type payment struct{ ID, Round, Amount int }

// statusTable is a table of payments, and the API that they are sent to. The API refuses a negative amount.
type statusTable struct {
	t        *testing.T
	db       *sql.DB
	url, api string
	down     atomic.Bool
	attempts atomic.Int64

	mu      sync.Mutex // guards the rest
	arrived []payment
	keys    map[payment]string
}

func newStatusTable(t *testing.T, driver string) *statusTable {
	testserver.Connectors(t)
	s := &statusTable{t: t, keys: map[payment]string{}}
	var source string
	if driver == "pgx" {
		s.url = startOrdersDatabase(t).URL()
		source = s.url
	} else {
		server, err := cluster.NewMariaDB(t.Context(), t.TempDir())
		if errors.Is(err, cluster.ErrNotInstalled) {
			t.Skip(err)
		}
		must(t, err)
		testserver.Start(t, server.Command()[0], server.Command()[1:]...)
		s.url, source = server.URL("mysql"), fmt.Sprintf("root@tcp(127.0.0.1:%d)/mysql", server.Port)
	}
	var err error
	s.db, err = sql.Open(driver, source)
	must(t, err)
	t.Cleanup(func() { _ = s.db.Close() })
	eventually(t, "the database answers", s.db.Ping)
	s.exec("create table payments (id int primary key, round int default 0, amount int default 1, status varchar(20) default 'new')")
	api := httptest.NewServer(http.HandlerFunc(s.receive))
	t.Cleanup(api.Close)
	s.api = api.URL
	return s
}

func (s *statusTable) receive(w http.ResponseWriter, r *http.Request) {
	var p payment
	if json.NewDecoder(r.Body).Decode(&p) != nil {
		return
	}
	defer s.attempts.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch key := r.Header.Get("Idempotency-Key"); {
	case s.down.Load():
		w.WriteHeader(http.StatusBadGateway)
	case p.Amount < 0:
		w.WriteHeader(http.StatusUnprocessableEntity)
	case s.keys[p] == "":
		s.keys[p], s.arrived = key, append(s.arrived, p)
	case s.keys[p] != key:
		s.t.Errorf("%v has arrived under two keys", p)
	}
}

func (s *statusTable) arrivals() []payment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.arrived)
}

// loggedID returns the id of the message that has brought a round of a payment, as the log shows it. A key is an id, a dot and a digest.
func (s *statusTable) loggedID(sent payment) string {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, key := range s.keys {
		if p.ID == sent.ID && p.Round == sent.Round {
			id, _, _ := strings.CutLast(key, ".")
			return logid.Of(id)
		}
	}
	s.t.Fatalf("%v has not arrived", sent)
	return ""
}

// exec reports whether the statement has changed a row.
func (s *statusTable) exec(format string, args ...any) bool {
	s.t.Helper()
	result, err := s.db.Exec(fmt.Sprintf(format, args...))
	must(s.t, err)
	changed, err := result.RowsAffected()
	return err == nil && changed > 0
}

func (s *statusTable) insert(first, last int) {
	var rows []string
	for id := first; id <= last; id++ {
		rows = append(rows, fmt.Sprintf("(%d)", id))
	}
	s.exec("insert into payments (id) values %s", strings.Join(rows, ", "))
}

func (s *statusTable) with(status string) (found []payment) {
	rows, err := s.db.Query("select id, round, amount from payments where status = '" + status + "' order by id")
	must(s.t, err)
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var p payment
		must(s.t, rows.Scan(&p.ID, &p.Round, &p.Amount))
		found = append(found, p)
	}
	must(s.t, rows.Err())
	return found
}

func (s *statusTable) workflow() string {
	return fmt.Sprintf(`    - id: job
      consumer: {sql: {url: '%s', table: payments, where: "status = 'new'", mark: "status = 'sent'", poll: 50ms}}
      producer: {http: {url: '%s', retries: 0}}
`, s.url, s.api)
}

// awaitMarks waits until no row is new, as long as their number falls.
func (s *statusTable) awaitMarks() {
	s.t.Helper()
	for before := len(s.with("new")); before > 0; before = len(s.with("new")) {
		eventually(s.t, "another row is marked", func() error {
			if left := s.with("new"); len(left) >= before {
				return fmt.Errorf("%d are new, such as %v", len(left), left[0])
			}
			return nil
		})
	}
}

// stall makes the API fail, inserts rows, and waits until the first has been retried for longer than a read stays fresh.
func (s *statusTable) stall(first, last int) {
	s.down.Store(true)
	before := s.attempts.Load()
	s.insert(first, last)
	eventually(s.t, "the first row is retried", func() error {
		if s.attempts.Load() < before+4 {
			return errors.New("it is not")
		}
		return nil
	})
}

// TestOwnersChangeWins changes rows that wait in the window, in the mirror, and in the store of failed messages.
func TestOwnersChangeWins(t *testing.T) {
	t.Parallel()
	s := newStatusTable(t, "pgx")
	o := newOperator(t, s.workflow())
	for i, interrupt := range []func(){func() {}, o.crash} {
		base := 1000 * (i + 1)
		s.insert(base-100, base-1) // the window grows
		s.awaitMarks()
		before := len(s.arrivals())
		s.stall(base, base+5)
		s.exec("update payments set status = 'cancelled' where id in (%d, %d)", base, base+1)
		s.exec("update payments set amount = 2 where id = %d", base+2)
		s.exec("delete from payments where id = %d", base+4)
		interrupt()
		s.down.Store(false)
		s.awaitMarks()
		if got, want := s.arrivals()[before:], []payment{{base, 0, 1}, {base + 2, 0, 2}, {base + 3, 0, 1}, {base + 5, 0, 1}}; !slices.Equal(got, want) {
			t.Errorf("%v have arrived, want %v", got, want)
		}
		o.await("health", fmt.Sprintf("withdrawn in the table payments meanwhile (%d so far)", i+1))
		if cancelled := s.with("cancelled"); len(cancelled) != 2*(i+1) {
			t.Errorf("only %v are still cancelled", cancelled)
		}
	}
	o.await("history show "+o.find(o.node.Log.String(), s.loggedID(payment{ID: 2000})), "withdrawn in its table")

	s.stall(1, 1)
	s.exec("update payments set amount = 33 where id = 1")
	s.down.Store(false)
	for _, command := range []string{"show " + o.failed("retry this message to send the new content"), "retry --all --dry-run", "retry --all"} {
		o.find(o.run("failed "+command), "warning: an earlier version of this row was sent")
	}
	if !slices.Contains(s.arrivals(), payment{1, 0, 33}) {
		t.Error("the retry has not sent the amended row")
	}

	s.exec("insert into payments (id, amount) values (2, -1)")
	id := o.failed("Unprocessable")
	s.awaitMarks()
	s.exec("update payments set amount = 5, status = 'new' where id = 2")
	o.await("failed list", "(outdated)")
	o.await("failed show "+id, "reused")
	attempts := s.attempts.Load()
	o.refused("failed retry --all", "left out")
	advice := o.find(o.refused("failed retry "+id, "not retried"), `failed retry --outdated \S+`)
	if s.attempts.Load() != attempts {
		t.Error("the outdated version was sent without a confirmation")
	}
	o.refused(strings.ReplaceAll(advice, "'", ""), "failed again")
}

// TestOnErrorOffersARowAgain has an on-error whose status matches where. Only a row that no receiver may have is sent under a new key.
func TestOnErrorOffersARowAgain(t *testing.T) {
	t.Parallel()
	s := newStatusTable(t, "pgx")
	retrying := strings.Replace(s.workflow(), `"status = 'new'"`, `"status in ('new', 'retry')", compare: [amount]`, 1)
	o := newOperator(t, retrying+fmt.Sprintf(`      retry: {max: 0}
      on-error: {sql: {url: '%s', statement: "update payments set status = 'retry' where id = $1", values: [this.id]}}
`, s.url))
	s.exec("insert into payments (id, amount) values (1, -1)")
	eventually(t, "the row is refused three times", func() error {
		if s.attempts.Load() < 3 {
			return fmt.Errorf("%v are marked", s.with("sent"))
		}
		return nil
	})
	awaitSent := func(want int) {
		eventually(t, "the row is marked", func() error {
			if sent := s.with("sent"); len(sent) != want {
				return fmt.Errorf("%v are", sent)
			}
			return nil
		})
	}
	if !s.exec("update payments set amount = 5 where status = 'retry'") {
		t.Fatal("the status was overwritten")
	}
	awaitSent(1)
	if got := s.arrivals(); !slices.Equal(got, []payment{{1, 0, 5}}) {
		t.Errorf("%v have arrived", got)
	}

	s.down.Store(true)
	s.insert(2, 2)
	awaitSent(2)
	o.await("history show "+o.find(o.await("history -o json", "@2"), `e2e/[^ "]*@2[-\w]*`), "could reach a receiver twice")
}

// TestStatusTableWithKilledMasters counts rows that are cancelled, amended and reset while the receiver fails and masters are killed.
func TestStatusTableWithKilledMasters(t *testing.T) {
	t.Parallel()
	for name, driver := range map[string]string{"PostgreSQL": "pgx", "MariaDB": "mysql"} {
		t.Run(name, func(t *testing.T) {
			s := newStatusTable(t, driver)
			c := newCluster(t, cluster.Options{Adapter: adapterOf(s.workflow())}.Recommended())
			must(t, c.Start())
			k := clerk{table: s, random: rand.New(rand.NewPCG(*seedFlag, 0))}
			kills := 2 * *roundsFlag
			for i, share := 0, *messagesFlag/kills; i < kills; i++ {
				master := settled(t, c)
				s.insert(i*share, (i+1)*share-1)
				k.work(share / 20)
				s.down.Store(i%2 == 0)
				k.work(share / 10)
				master.Kill()
				k.work(share / 10)
				must(t, master.Start())
				s.down.Store(false)
				k.work(share / 10)
				if i%4 == 0 {
					s.awaitMarks()
				}
			}
			s.awaitMarks()
			k.judge(c)
			t.Logf("%d masters were killed", kills)
		})
	}
}

// clerk changes rows, mostly those that are sent next.
type clerk struct {
	table                     *statusTable
	random                    *rand.Rand
	cancelled, amended, reset int
}

func (k *clerk) work(changes int) {
	for range changes {
		time.Sleep(time.Duration(k.random.IntN(20)) * time.Millisecond)
		from, change, count := "new", "status = 'cancelled'", &k.cancelled
		switch k.random.IntN(3) {
		case 0:
			change, count = "amount = amount + 1", &k.amended
		case 1:
			from, change, count = "sent", "status = 'new', round = round + 1", &k.reset
		}
		if rows := k.table.with(from); len(rows) > 0 {
			chosen := rows[k.random.IntN(1+k.random.IntN(min(len(rows), 100)))]
			if k.table.exec("update payments set %s where id = %d and status = '%s'", change, chosen.ID, from) {
				*count++
			}
		}
	}
}

func (k *clerk) judge(c *cluster.Cluster) {
	s, t := k.table, k.table.t
	versions := map[payment]int{}
	for _, p := range s.arrivals() {
		round := payment{ID: p.ID, Round: p.Round}
		versions[round]++
		if versions[round] > 1 {
			t.Errorf("%v was sent after another version, without a reset or a retry", p)
		}
	}
	cancelled := s.with("cancelled")
	if len(cancelled) != k.cancelled {
		t.Errorf("%d of %d cancellations are left", len(cancelled), k.cancelled)
	}
	late := slices.DeleteFunc(cancelled, func(p payment) bool { return versions[payment{ID: p.ID, Round: p.Round}] == 0 })
	eventually(t, "each cancelled row that was sent is reported", func() error {
		var reports string
		for _, node := range c.Nodes {
			for line := range strings.Lines(node.Log.String()) {
				if strings.Contains(line, "withdrawn in its table") {
					reports += line
				}
			}
		}
		for _, p := range late {
			if !strings.Contains(reports, s.loggedID(p)) {
				return fmt.Errorf("%v is not", p)
			}
		}
		t.Logf("%d reports", strings.Count(reports, "\n"))
		return nil
	})
	o := operator{t: t, cluster: c, node: settled(t, c)}
	if len(late) > 0 {
		o.await("health", "withdrawn")
	}
	retries, _ := o.try("failed retry --all") // it leaves out those that were reset since
	arrived, sent := s.arrivals(), s.with("sent")
	for _, p := range sent {
		if !slices.Contains(arrived, p) {
			t.Errorf("%v is marked, and has not arrived", p)
		}
	}
	t.Logf("%d rows sent; %d cancelled, %d of them too late; %d amendments, %d of them retried and %d outdated; %d resets",
		len(sent), k.cancelled, len(late), k.amended, strings.Count(retries, ": done"), strings.Count(retries, "left out"), k.reset)
}
