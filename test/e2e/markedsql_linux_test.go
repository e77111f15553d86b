package e2e_test

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// markedTables has rows whose keys identify their messages. So the history shows those keys to a viewer, as it does the names of files.
const markedTables = `
create table outbox (id text primary key, born text, done_at timestamp);
create table visits (id text primary key, born text, changed timestamptz not null default now());
create table patients (id text primary key, born text);
create table copies (id text, born text constraint known check (born = 'known'));
insert into outbox values ('Qzxid', 'Qzxpayload');
insert into visits values ('Qzxid', 'Qzxpayload');
insert into patients values ('Qzxid', 'Qzxpayload');`

// markedSQLWorkflows has the URL of the database as its argument.
const markedSQLWorkflows = `
        - id: rows
          consumer: {sql: {url: %[1]q, table: outbox}}
          services: [{mutation: 'root.born = this.born.number()'}]
          producer: {drop: {}}
        - id: positions
          consumer: {sql: {url: %[1]q, table: visits, position: [changed, id]}}
          services: [{sql: {url: %[1]q, statement: 'select $1::text::date as born', values: [this.born], result: row}}]
          producer: {drop: {}}
        - id: captured
          consumer: {postgres_cdc: {url: %[1]q, tables: [public.patients]}}
          producer: {sql: {url: %[1]q, statement: 'insert into copies values ($1, $2)', values: [this.key.id, this.after.born]}}
        - id: compared
          changes: {key: this.id}
          consumer: {sql: {url: %[1]q, table: patients, poll: 1s}}
          producer: {reject: '${! content() }'}
`

// TestMarkedDataOfADatabase is TestMarkedData for the components of PostgreSQL, whose errors quote rows, and whose ids have keys.
func TestMarkedDataOfADatabase(t *testing.T) {
	t.Parallel()
	d := newDatabase(t)
	argv := append(d.Command(), "-c", "wal_level=logical", "-c", "max_slot_wal_keep_size=1GB", "-c", "fsync=off")
	server := exec.Command(argv[0], argv[1:]...) //nolint:noctx // the cleanup stops it
	server.Dir = "/"
	check(t, server.Start())
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGQUIT)
		_ = server.Wait()
	})
	eventually(t, "the tables are there", func() error {
		_, err := d.SQL(t.Context(), markedTables)
		return err
	})
	run := startMarkedRun(t, markedCase{
		dir: t.TempDir(), workflows: fmt.Sprintf(markedSQLWorkflows, d.URL()),
		failing: map[string]string{"rows": "Qzxpayload", "positions": "Qzxpayload", "captured": "known", "compared": "Qzxpayload"},
	})
	run.follow(t, "rows", true)
	run.follow(t, "positions", true)
	const future = "2222"
	_, err := settled(t, run.Cluster).Command(t.Context(), "workflow", "position", "positions", "--set", future+"-01-01T00:00:00Z")
	check(t, err)
	eventually(t, "the position is notified", func() error {
		if notified := run.notifications.String(); !strings.Contains(notified, "in the future") {
			return errors.New(notified)
		}
		return nil
	})
	run.search(t, "Qzxpayload", "Qzxid")
	lacks(t, "a notification or a log", run.notifications.String()+run.Nodes[0].Log.String()+run.Nodes[1].Log.String(), regexp.MustCompile(future+"-01-01"))
}
