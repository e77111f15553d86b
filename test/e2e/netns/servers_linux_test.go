package netns_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// server is a real server as workload, on a data folder that all hosts share. Each host has its own address 127.0.0.1, so
// that a client on a host reaches the server of that host and no other: also that of a master that is cut off.
type server struct {
	dir        string // the working folder of all its processes
	command    []string
	properties map[string]string
	// open connects from a host; write stores a row, and returns when it has been committed. An error ends the connection.
	open func(ctx context.Context, host string) (session, error)
	// rows are all rows in the order in which they came, asked on a host; names of hosts and a number, as node-1/17.
	rows func(host string) ([]string, error)
	// sound looks at the folder after the last server has ended.
	sound func() error
	// signs are parts of log lines that say that two have met.
	signs []string
}

// hosts are the machines; net is set before anything is started.
type hosts struct{ net *network }

// session is a client's connection to the server of its host.
type session interface {
	write(row string) error
	close()
}

// words are a command as a property has it.
func words(command ...string) string { return "'" + strings.Join(command, "' '") + "'" }

// onceScript runs a command while it holds a lock that all processes of the command inherit: it is free when the last of them has
// gone, and not before. The kernel of all hosts is one, so that nothing escapes it. Who finds it taken says so and ends.
const onceScript = `#!/bin/sh
lock=$1
shift
exec 9>>"$lock" || exit 74
if ! flock -n 9; then
  echo "$UNDERSTUDY_NODE_ID in term $UNDERSTUDY_TERM: another one is at work" >>"$lock.overlaps"
  exit 75
fi
echo "$UNDERSTUDY_NODE_ID $UNDERSTUDY_TERM" >>"$lock.starts"
exec "$@"
`

// once is a folder with that script and its lock, for any user.
type once struct{ script, lock string }

func newOnce(t *testing.T) once {
	t.Helper()
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("no flock command: apt-get install util-linux")
	}
	dir := folder(t)
	o := once{script: filepath.Join(dir, "once"), lock: filepath.Join(dir, "lock")}
	err := errors.Join(os.Chmod(dir, 0o777), os.WriteFile(o.script, []byte(onceScript), 0o755), os.WriteFile(o.lock, nil, 0o666))
	for _, file := range []string{o.lock, o.lock + ".starts"} { // whatever the umask is
		err = errors.Join(err, os.WriteFile(file, nil, 0o666), os.Chmod(file, 0o666))
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// taken reports whether a server holds the lock.
func (o once) taken() (bool, error) {
	file, err := os.Open(o.lock)
	if err != nil {
		return false, err
	}
	defer file.Close()
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}

// starts are the nodes on which the server was started, in order.
func (o once) starts() ([]string, error) {
	text, err := os.ReadFile(o.lock + ".starts")
	var nodes []string
	for line := range strings.Lines(string(text)) {
		nodes = append(nodes, strings.Fields(line)[0])
	}
	return nodes, err
}

func (o once) overlaps() (string, error) {
	text, err := os.ReadFile(o.lock + ".overlaps")
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

// postgres is PostgreSQL, or the test is skipped.
func postgres(t *testing.T, h *hosts) *server {
	t.Helper()
	p, err := cluster.NewPostgres(t.Context(), folder(t))
	if errors.Is(err, cluster.ErrNotInstalled) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	client := func(ctx context.Context, host string, args ...string) *exec.Cmd {
		argv := append(append(h.net.enter(host), p.Client()...), args...)
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Dir, cmd.WaitDelay = "/", time.Second
		cmd.Env = append(os.Environ(), "PGCONNECT_TIMEOUT=10", "PGOPTIONS=-c statement_timeout=5000")
		return cmd
	}
	return &server{
		dir: p.Dir, command: p.Command(), properties: map[string]string{"workload.stop.signal": "SIGINT"},
		open: func(ctx context.Context, host string) (session, error) {
			ctx, cancel := context.WithCancel(ctx)
			w := &psql{cmd: client(ctx, host), cancel: cancel}
			if err := w.start(); err != nil {
				w.close()
				return nil, err
			}
			return w, nil
		},
		rows: func(host string) ([]string, error) {
			out, err := client(t.Context(), host, "-c", "select id from work order by at").Output()
			return strings.Fields(string(out)), err
		},
		sound: func() error {
			_, err := p.Run(t.Context(), "pg_checksums", "--check", "-D", p.Dir)
			return err
		},
		signs: []string{"already exists", "is still in use", "another postmaster", "another server", "PANIC"},
	}
}

// psql is a session of PostgreSQL's own client, which ends with the connection.
type psql struct {
	cmd    *exec.Cmd
	cancel context.CancelFunc
	in     *os.File
	out    *bufio.Scanner
	read   *os.File
}

// start returns when the session can be written to. close is called in any case.
func (p *psql) start() error {
	theirs, in, err := os.Pipe()
	if err != nil {
		return err
	}
	read, out, err := os.Pipe()
	if err != nil {
		return errors.Join(err, in.Close(), theirs.Close())
	}
	p.in, p.read, p.out = in, read, bufio.NewScanner(read)
	p.cmd.Stdin, p.cmd.Stdout = theirs, out
	err = p.cmd.Start()
	// Only psql has these ends from here on: its output ends when it does.
	if err = errors.Join(err, theirs.Close(), out.Close()); err != nil {
		return err
	}
	return p.ask("create table if not exists work (at bigserial primary key, id text not null);", "ready")
}

func (p *psql) write(row string) error {
	return p.ask("insert into work (id) values ('"+row+"');", row)
}

// ask waits for the word that psql says after the statement: it has been committed then.
func (p *psql) ask(statement, word string) error {
	late := time.AfterFunc(10*time.Second, p.cancel)
	defer late.Stop()
	if _, err := fmt.Fprintf(p.in, "%s\n\\echo %s\n", statement, word); err != nil {
		return err
	}
	if !p.out.Scan() {
		return errors.New("psql has ended")
	}
	if got := p.out.Text(); got != word {
		return fmt.Errorf("psql says %q", got)
	}
	return nil
}

func (p *psql) close() {
	p.cancel()
	_ = p.in.Close()
	_ = p.cmd.Wait() // it says no more than the end of its output; or it was never started
	_ = p.read.Close()
}

// redis is Redis, or the test is skipped.
func redis(t *testing.T, h *hosts) *server {
	t.Helper()
	r, err := cluster.NewRedis(folder(t))
	if errors.Is(err, cluster.ErrNotInstalled) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(r.Port))
	return &server{
		dir: r.Dir, command: r.Command(),
		open: func(ctx context.Context, host string) (session, error) {
			conn, err := h.net.dialer(host)(ctx, "tcp", address)
			if err != nil {
				return nil, err
			}
			return &inline{conn: conn, in: bufio.NewReader(conn)}, nil
		},
		rows: func(host string) ([]string, error) {
			argv := append(h.net.enter(host), "redis-cli", "-p", strconv.Itoa(r.Port), "--raw", "LRANGE", "work", "0", "-1")
			out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).Output()
			return strings.Fields(string(out)), err
		},
		sound: func() error {
			files, err := filepath.Glob(filepath.Join(r.Dir, "appendonlydir", "*.manifest"))
			if err != nil || len(files) != 1 {
				return fmt.Errorf("manifests of the append only files: %v, %w", files, err)
			}
			out, err := exec.CommandContext(t.Context(), "redis-check-aof", files[0]).CombinedOutput()
			if err != nil {
				return fmt.Errorf("redis-check-aof: %w: %s", err, out)
			}
			return nil
		},
		signs: []string{"Address already in use", "Bad file format", "Unexpected end of file", "could not create server"},
	}
}

// inline is a connection to Redis that speaks its commands of one line.
type inline struct {
	conn net.Conn
	in   *bufio.Reader
}

func (c *inline) write(row string) error {
	if err := c.conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c.conn, "RPUSH work %s\r\n", row); err != nil {
		return err
	}
	line, err := c.in.ReadString('\n')
	if err != nil {
		return err
	}
	if !strings.HasPrefix(line, ":") { // a number: how long the list is
		return fmt.Errorf("Redis says %q", line)
	}
	return nil
}

func (c *inline) close() { _ = c.conn.Close() }
