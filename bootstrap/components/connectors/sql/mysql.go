package sql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/understudy-ha/understudy/internal/connect"
)

func mysqlDialer(c connectionConfig) (dialFunc, error) {
	config, err := mysqlConfig(c.url)
	if err != nil {
		return nil, withoutPassword(c.url, err)
	}
	if !c.serverCollation {
		config.Params["collation_connection"] = "'utf8mb4_general_ci'"
	}
	current := func() *mysql.Config {
		own := config.Clone()
		if c.tls != nil {
			own.TLS, own.TLSConfig, own.AllowFallbackToPlaintext = c.tls.Client(), "", false
		}
		return own
	}
	config.Logger, config.DialFunc = driverLog{c.Logger}, connect.Dialer{Timeout: connectTimeout, Greeting: mysqlGreeting(current)}.DialContext
	if _, err := mysql.NewConnector(current()); err != nil {
		return nil, withoutPassword(c.url, err)
	}
	return func(ctx context.Context, _ bool) (session, error) {
		s := &mysqlSession{settings: config.Params, prepared: map[string]mysqlStmt{}}
		connector, err := mysql.NewConnector(current())
		if err != nil {
			return nil, err
		}
		conn, err := connector.Connect(ctx)
		if err != nil {
			return nil, s.classify(err)
		}
		s.conn, _ = conn.(mysqlConn)
		if err := s.describeServer(ctx); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		s.serve(&c)
		return s, nil
	}, nil
}

// mysqlGreeting logs in and out, because the server blocks a host that abandons max_connect_errors handshakes. current returns a copy.
func mysqlGreeting(current func() *mysql.Config) connect.Greeting {
	return func(conn net.Conn, _ string) {
		config := current()
		config.Logger, config.DialFunc = &mysql.NopLogger{}, func(context.Context, string, string) (net.Conn, error) { return conn, nil }
		connector, err := mysql.NewConnector(config)
		if err != nil {
			return
		}
		if opened, err := connector.Connect(context.Background()); err == nil { // the probe closes conn at its timeout
			_ = opened.Close()
		}
	}
}

const mysqlCharset = "utf8mb4"

var zoneName = regexp.MustCompile(`^[\w/:+-]+$`)

func mysqlConfig(text string) (*mysql.Config, error) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.New("it cannot be read: want mysql://user:password@host:3306/database") // the error may have the password
	}
	config := mysql.NewConfig()
	config.User = u.User.Username()
	config.Passwd, _ = u.User.Password()
	config.DBName = strings.TrimPrefix(u.Path, "/")
	config.Net, config.Addr = "tcp", u.Host
	if u.Port() == "" {
		config.Addr = net.JoinHostPort(u.Hostname(), "3306")
	}
	config.TLSConfig = "preferred"
	config.MaxAllowedPacket = 0 // the server is asked for it
	seconds := strconv.Itoa(int(silence.Seconds()))
	config.Params = map[string]string{
		// A server that is not strict truncates what does not fit a column. In the mode that is replaced, an empty literal would be NULL.
		"sql_mode": "concat(replace(@@sql_mode, 'EMPTY_STRING_IS_NULL', 'STRICT_ALL_TABLES'), " +
			"',STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO')",
		// A view computes text in the collation of the session that created it, and cannot compare that with text in another one. So the
		// session has the server's default for utf8mb4, like the server's own client, unless the database has kept the former default.
		"collation_connection": "if(@@collation_database = 'utf8mb4_general_ci', @@collation_database, @@collation_connection)",
		"autocommit":           "1",
		"wait_timeout":         seconds, "net_read_timeout": seconds,
	}
	if u.Query().Has("socket") {
		config.TLSConfig = ""
	}
	for key, values := range u.Query() {
		switch key {
		case "socket":
			config.Net, config.Addr = "unix", values[0]
		case "tls":
			config.TLSConfig = values[0]
		case "time_zone":
			zone := strings.ReplaceAll(values[0], " ", "+") // an unescaped + is read as a space
			if !zoneName.MatchString(zone) {
				return nil, errors.New("time_zone: want SYSTEM, an offset such as +02:00, or a name such as Europe/Berlin")
			}
			config.Params["time_zone"] = "'" + zone + "'"
		default:
			return nil, fmt.Errorf("unknown parameter %q; socket, tls and time_zone are allowed", key)
		}
	}
	// A server can be set to ignore the character set of the handshake.
	return config, config.Apply(mysql.Charset(mysqlCharset, ""))
}

// driverLog passes the log of the driver on.
type driverLog struct{ log *slog.Logger }

// Print implements mysql.Logger.
func (l driverLog) Print(v ...any) {
	l.log.Debug("the driver of MySQL reports an error", "error", strings.TrimSpace(fmt.Sprint(v...)))
}

// mysqlConn and mysqlStmt are the interfaces of the driver's connections and statements that are used here.
type (
	mysqlConn interface {
		driver.Conn
		driver.ConnPrepareContext
		driver.ExecerContext
		driver.QueryerContext
		driver.Validator
	}
	mysqlStmt interface {
		driver.Stmt
		driver.StmtExecContext
		driver.StmtQueryContext
	}
)

// mysqlSession sends a batch as one prepared statement, because the protocol has no pipelines: see mysqlStatement.
type mysqlSession struct {
	conn mysqlConn
	// settings are the variables that the login has set. login is the result of mysqlLogin, or nil if the session cannot be reset.
	settings map[string]string
	login    []string
	// blocks is set if the server runs compound statements outside stored programs. readOnly is set if the last transaction was read-only.
	mariaDB, blocks, readOnly bool
	zones                     mysqlZones
	style                     style
	refusesAmbiguous          bool
	rowsAffected, lastID      int64
	noRows                    []int
	// zoneUnknown is set if the server does not use UTC, and the file lacks the option times.
	zoneUnknown bool
	// prepared are statements on the server, and statements are those that were analysed, both by their text.
	prepared   map[string]mysqlStmt
	statements map[string]*mysqlStatement
}

// maxPrepared is how many statements a session keeps.
const maxPrepared = 24

func (s *mysqlSession) begin(ctx context.Context, mode txMode) error {
	if level := map[txMode]string{txSnapshot: "repeatable read", txUncommitted: "read uncommitted"}[mode]; level != "" {
		if _, err := s.conn.ExecContext(ctx, "set transaction isolation level "+level, nil); err != nil {
			return s.classify(err)
		}
	}
	text := "start transaction"
	s.readOnly = mode == txReadOnly || mode == txUncommitted
	if s.readOnly {
		text += " read only"
	}
	_, err := s.conn.ExecContext(ctx, text, nil)
	return s.classify(err)
}

func (s *mysqlSession) run(ctx context.Context, text string, values [][]any, visit visitor) (int, error) {
	statement := s.analyse(text)
	if s.noRows = nil; statement.counted {
		visit = nil // the driver reports the number of rows only then
	}
	done, err := s.runInZone(ctx, statement, values, visit)
	if errors.Is(err, errNeedsOffset) {
		statement.hasTimestamp = true
		return s.runInZone(ctx, statement, values, visit)
	}
	return done, err
}

func (s *mysqlSession) runInZone(ctx context.Context, statement *mysqlStatement, values [][]any, visit visitor) (int, error) {
	values = values[:min(len(values), statement.batchSize(s.blocks, visit != nil))]
	n, err := s.enterZone(ctx, statement, values, visit != nil)
	if err != nil {
		return 0, err
	}
	values = values[:n]
	if len(values[0]) == 0 && visit == nil { // not every statement can be prepared
		if err := s.count(s.conn.ExecContext(ctx, statement.text, nil)); err != nil {
			return 0, err
		}
		s.noteUnmatched(statement, 0)
		return 1, nil
	}
	var arguments []driver.NamedValue
	for i, list := range values {
		encoded, err := s.encode(ctx, statement, list)
		if err != nil && (i == 0 || !isContent(err)) {
			return 0, err
		}
		if err != nil {
			values = values[:i] // the next run begins with this list
			break
		}
		arguments = append(arguments, encoded...)
	}
	if len(values) > 1 {
		return s.runBatch(ctx, statement, len(values), arguments, visit)
	}
	return s.runEach(ctx, statement, 1, arguments, visit)
}

func (s *mysqlSession) analyse(text string) *mysqlStatement {
	statement := s.statements[text]
	if statement == nil {
		if len(s.statements) >= maxPrepared {
			clear(s.statements)
		}
		statement = analyseMySQL(text)
		s.statements[text] = statement
	}
	return statement
}

// runBatch executes a statement n times in one round trip.
func (s *mysqlSession) runBatch(ctx context.Context, statement *mysqlStatement, n int, arguments []driver.NamedValue, visit visitor) (int, error) {
	prepared, err := s.prepare(ctx, statement.batch(n, s.blocks))
	if isRefusal(err) { // the statement is wrong, or cannot be part of a batch
		statement.single = true
		return s.runEach(ctx, statement, 1, arguments[:len(arguments)/n], visit)
	}
	if err != nil {
		return 0, err
	}
	err = s.execute(ctx, prepared, arguments, visit, func(result int) int { return result })
	switch {
	case err == nil && statement.counted && !isInternal(ctx):
		return n, s.readUnmatched(ctx)
	case err == nil:
		return n, nil
	case s.broken():
		return 0, err
	case s.blocks:
		rows, failure := s.query(ctx, "select "+rowVariable)
		if failure != nil || len(rows) == 0 {
			return 0, errors.Join(err, failure)
		}
		failed, _ := strconv.Atoi(rows[0][0])
		return min(failed, n-1), err
	case isContent(err): // the server has undone the insert, and does not always report the row
		return s.runEach(ctx, statement, n, arguments, visit)
	}
	return 0, err
}

// runEach executes a statement n times, with a round trip for each.
func (s *mysqlSession) runEach(ctx context.Context, statement *mysqlStatement, n int, arguments []driver.NamedValue, visit visitor) (int, error) {
	prepared, err := s.prepare(ctx, statement.text)
	if err != nil {
		return 0, err
	}
	each := len(arguments) / n
	for i := range n {
		if err := s.execute(ctx, prepared, arguments[i*each:(i+1)*each], visit, func(result int) int {
			if result > 0 {
				return -1 // a procedure may return more results
			}
			return i
		}); err != nil {
			return i, err
		}
		s.noteUnmatched(statement, i)
	}
	return n, nil
}

func (s *mysqlSession) noteUnmatched(statement *mysqlStatement, i int) {
	if statement.counted && s.rowsAffected == 0 {
		s.noRows = append(s.noRows, i)
	}
}

// readUnmatched is noteUnmatched for the executions of a compound statement.
func (s *mysqlSession) readUnmatched(ctx context.Context) error {
	rows, err := s.query(ctx, "select "+changesVariable)
	for _, row := range rows {
		for i, digit := range row[0] {
			if digit == '0' {
				s.noRows = append(s.noRows, i)
			}
		}
	}
	return err
}

func (s *mysqlSession) prepare(ctx context.Context, text string) (mysqlStmt, error) {
	if prepared := s.prepared[text]; prepared != nil {
		return prepared, nil
	}
	if len(s.prepared) >= maxPrepared {
		for _, old := range s.prepared {
			_ = old.Close() // a lost connection shows in the next call
		}
		clear(s.prepared)
	}
	made, err := s.conn.PrepareContext(ctx, text)
	if err != nil {
		err = s.classify(err)
		if reported, is := errors.AsType[*serverError](err); is && reported.kind == kindContent {
			reported.kind = kindOther // no values have been sent yet
		}
		return nil, err
	}
	s.prepared[text], _ = made.(mysqlStmt)
	return s.prepared[text], nil
}

// execute runs a prepared statement. owner returns the list of values that a result set belongs to, or -1 to skip the result set.
func (s *mysqlSession) execute(ctx context.Context, prepared mysqlStmt, arguments []driver.NamedValue, visit visitor, owner func(result int) int) error {
	if want := prepared.NumInput(); want != len(arguments) {
		return &serverError{kind: kindOther, state: "07001", err: fmt.Errorf("the server counts %d placeholders for %d values", want, len(arguments))}
	}
	if visit == nil {
		return s.count(prepared.ExecContext(ctx, arguments))
	}
	rows, err := prepared.QueryContext(ctx, arguments)
	if err != nil {
		return s.classify(err)
	}
	return s.read(rows, visit, owner)
}

func (s *mysqlSession) count(result driver.Result, err error) error {
	if err == nil {
		s.lastID, _ = result.LastInsertId() // this driver returns no error
		s.rowsAffected, err = result.RowsAffected()
	}
	return s.classify(err)
}

func (s *mysqlSession) read(rows driver.Rows, visit visitor, owner func(result int) int) (err error) {
	sets, _ := rows.(driver.RowsNextResultSet)
	for result := 0; err == nil; result++ {
		if i := owner(result); i >= 0 && len(rows.Columns()) > 0 {
			if err = s.readSet(rows, i, visit); err != nil {
				break
			}
		}
		if !sets.HasNextResultSet() {
			break
		}
		err = sets.NextResultSet()
	}
	closed := rows.Close()
	if err == nil || errors.Is(err, io.EOF) {
		err = closed
	}
	return s.classify(err)
}

func (s *mysqlSession) readSet(rows driver.Rows, i int, visit visitor) error {
	columns, hasTimestamp := s.columns(rows)
	if hasTimestamp && !s.zones.exact() {
		return errNeedsOffset
	}
	values, cells := make([]driver.Value, len(columns)), make([][]byte, len(columns))
	err := visit(i, columns, nil)
	for err == nil {
		if err := rows.Next(values); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		for j, value := range values {
			cells[j] = mysqlCell(value)
		}
		err = visit(i, columns, cells)
	}
	_ = s.conn.Close() // else the driver reads the rest of the result, which may be endless
	return err
}

// query runs one of the session's own queries, and returns its rows as text.
func (s *mysqlSession) query(ctx context.Context, text string) (found [][]string, err error) {
	rows, err := s.conn.QueryContext(ctx, text, nil)
	if err != nil {
		return nil, s.classify(err)
	}
	err = s.read(rows, func(_ int, _ []column, cells [][]byte) error {
		if cells != nil {
			found = append(found, texts(cells))
		}
		return nil
	}, func(int) int { return 0 })
	return found, err
}

func (s *mysqlSession) changed() int64   { return s.rowsAffected }
func (s *mysqlSession) insertID() uint64 { return uint64(s.lastID) }
func (s *mysqlSession) unmatched() []int { return s.noRows }
func (s *mysqlSession) broken() bool     { return !s.conn.IsValid() }
func (s *mysqlSession) close() error     { return s.conn.Close() }
