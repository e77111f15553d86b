package database

import (
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

// dialect is what differs between databases.
type dialect struct {
	open func(c connectionConfig) (*sql.DB, error)
	// placeholder is the i-th of a statement, from 1; placeholders counts them.
	placeholder  func(i int) string
	placeholders func(statement string) int
	// value converts a value so that the driver takes it for a column of any type.
	value func(any) any
	// idle is how long a connection may be idle: less than the server waits for one.
	idle time.Duration
	// prepare: the driver asks the server twice for a statement that was not prepared.
	prepare bool
	// tables makes the tables for fence and repeats.
	tables []string
	// The statements about them. readTerm keeps the term as it is until the transaction ends, holdTerm locks it against all other
	// transactions.
	readTerm, holdTerm, addTerm, setTerm string
	remember, forget                     string
	// keep notes what a statement gave back for a message that is remembered, recall finds it.
	keep, recall string
	// code is the SQLSTATE of an error, "" if the server has not sent it.
	code func(error) string
}

var dialects = map[string]*dialect{"postgres": &postgres, "postgresql": &postgres, "mysql": &mysqlDialect, "mariadb": &mysqlDialect}

// forgetAtOnce is how many messages are forgotten in one transaction.
const forgetAtOnce = 5000

// endWhenSilent is a condition that is true, and has PostgreSQL end the transaction when nothing more comes. It stands in the statements that
// lock something, because poolers refuse it as a parameter of the connection.
var endWhenSilent = fmt.Sprintf("set_config('idle_in_transaction_session_timeout', '%d', true) is not null", silence.Milliseconds())

var postgres = dialect{
	open: func(c connectionConfig) (*sql.DB, error) {
		config, err := pgx.ParseConfig(c.url)
		if err != nil {
			return nil, errors.New("it cannot be read: want postgres://user:password@host:5432/database") // the error may have the password
		}
		files, err := c.tls()
		if err != nil {
			return nil, err
		}
		if files != nil {
			config.TLSConfig, config.Fallbacks = files, encrypted(config, files)
		}
		if config.ConnectTimeout == 0 {
			config.ConnectTimeout = connectTimeout
		}
		if config.RuntimeParams["application_name"] == "" {
			config.RuntimeParams["application_name"] = "understudy " + c.Path
		}
		return stdlib.OpenDB(*config), nil
	},
	placeholder: func(i int) string { return "$" + strconv.Itoa(i) },
	placeholders: func(statement string) (most int) {
		for _, match := range numbered.FindAllStringSubmatch(withoutTexts(statement), -1) {
			n, _ := strconv.Atoi(match[1])
			most = max(most, n)
		}
		return most
	},
	// The server reads text for every type, but a number is only one for columns of numbers.
	value: func(value any) any {
		switch value := value.(type) {
		case int64:
			return strconv.FormatInt(value, 10)
		case float64:
			return strconv.FormatFloat(value, 'g', -1, 64)
		case bool:
			return strconv.FormatBool(value)
		case time.Time:
			return value.Format(time.RFC3339Nano)
		}
		return value
	},
	idle: time.Minute,
	tables: []string{
		"create table if not exists understudy_fence (adapter text primary key, number bigint not null, node text not null)",
		"create table if not exists understudy_done (id char(64) primary key, at timestamptz not null default now(), result text)",
		"create index if not exists understudy_done_at on understudy_done (at)",
	},
	readTerm: "select number, node from understudy_fence where adapter = $1 and " + endWhenSilent + " for share",
	holdTerm: "select number, node from understudy_fence where adapter = $1 and " + endWhenSilent + " for update",
	addTerm:  "insert into understudy_fence (number, node, adapter) values ($1, $2, $3) on conflict do nothing",
	setTerm:  "update understudy_fence set number = $1, node = $2 where adapter = $3",
	remember: "insert into understudy_done (id) select cast($1 as text) where " + endWhenSilent + " on conflict do nothing",
	keep:     "update understudy_done set result = $1 where id = $2",
	recall:   "select result from understudy_done where id = $1",
	forget: "delete from understudy_done where id in (select id from understudy_done where at < now() - make_interval(secs => $1) limit " +
		strconv.Itoa(forgetAtOnce) + ")",
	code: func(err error) string {
		if answer, is := errors.AsType[*pgconn.PgError](err); is {
			return answer.Code
		}
		return ""
	},
}

// encrypted returns the other servers that a URL names, and sees to it that each is asked for its own certificate.
func encrypted(config *pgx.ConnConfig, files *tls.Config) (others []*pgconn.FallbackConfig) {
	files.ServerName = config.Host
	seen := map[string]bool{config.Host + " " + strconv.Itoa(int(config.Port)): true}
	for _, other := range config.Fallbacks {
		place := other.Host + " " + strconv.Itoa(int(other.Port))
		if seen[place] {
			continue // the same one, without encryption
		}
		seen[place] = true
		own := files.Clone()
		own.ServerName = other.Host
		others = append(others, &pgconn.FallbackConfig{Host: other.Host, Port: other.Port, TLSConfig: own})
	}
	return others
}

var mysqlDialect = dialect{
	open: func(c connectionConfig) (*sql.DB, error) {
		config, err := mysqlConfig(c.url)
		if err != nil {
			return nil, err
		}
		if config.TLS, err = c.tls(); err != nil {
			return nil, err
		}
		config.Logger = driverLog{c.Logger}
		connector, err := mysql.NewConnector(config)
		if err != nil {
			return nil, err
		}
		return sql.OpenDB(connector), nil
	},
	placeholder:  func(int) string { return "?" },
	placeholders: func(statement string) int { return strings.Count(withoutTexts(statement), "?") },
	value:        func(value any) any { return value },
	idle:         silence / 2,
	prepare:      true,
	tables: []string{
		"create table if not exists understudy_fence (adapter varchar(255) character set utf8mb4 collate utf8mb4_bin primary key, " +
			"number bigint not null, node varchar(255) character set utf8mb4 collate utf8mb4_bin not null) engine=InnoDB",
		"create table if not exists understudy_done (id char(64) character set ascii collate ascii_bin primary key, " +
			"at timestamp not null default current_timestamp, result longtext character set utf8mb4, index (at)) engine=InnoDB",
	},
	readTerm: "select number, node from understudy_fence where adapter = ? lock in share mode",
	holdTerm: "select number, node from understudy_fence where adapter = ? for update",
	addTerm:  "insert into understudy_fence (number, node, adapter) values (?, ?, ?) on duplicate key update adapter = adapter",
	setTerm:  "update understudy_fence set number = ?, node = ? where adapter = ?",
	remember: "insert into understudy_done (id) values (?) on duplicate key update id = id",
	keep:     "update understudy_done set result = ? where id = ?",
	recall:   "select result from understudy_done where id = ?",
	forget:   "delete from understudy_done where at < current_timestamp - interval ? second limit " + strconv.Itoa(forgetAtOnce),
	code: func(err error) string {
		answer, is := errors.AsType[*mysql.MySQLError](err)
		switch {
		case errors.Is(err, mysql.ErrPktTooLarge):
			return "22000"
		case !is:
			return ""
		case slices.Contains(mysqlContent, answer.Number):
			return "22000"
		case slices.Contains(mysqlRepeat, answer.Number):
			return "40001"
		}
		return string(answer.SQLState[:])
	},
}

// What these errors of MySQL and MariaDB say is not in their SQLSTATE: a value does not fit its column, or a check, or is too long for the
// server; the transaction came in the way of another one, or was silent for too long.
var (
	mysqlContent = []uint16{1153, 1264, 1292, 1364, 1366, 1406, 3819, 4025}
	mysqlRepeat  = []uint16{1205, 1213, 1927, 4031}
)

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
	config.ParseTime, config.Timeout = true, connectTimeout
	config.MaxAllowedPacket = 0 // the server is asked for it
	config.Params = map[string]string{
		"sql_mode":     "concat(@@sql_mode, ',STRICT_ALL_TABLES')", // a server that is not strict cuts off what does not fit a column
		"wait_timeout": strconv.Itoa(int(silence.Seconds())),
	}
	for key, values := range u.Query() {
		switch key {
		case "socket":
			config.Net, config.Addr = "unix", values[0]
		case "tls":
			config.TLSConfig = values[0]
		default:
			return nil, fmt.Errorf("unknown parameter %q; socket and tls are allowed", key)
		}
	}
	return config, nil
}

// driverLog takes what the driver has to say.
type driverLog struct{ log *slog.Logger }

// Print implements mysql.Logger.
func (l driverLog) Print(v ...any) { l.log.Debug(strings.TrimSpace(fmt.Sprint(v...))) }

var (
	numbered = regexp.MustCompile(`\$(\d+)`)
	texts    = regexp.MustCompile("'(?:[^']|'')*'|\"[^\"]*\"|`[^`]*`|--[^\n]*")
)

// withoutTexts is a statement without what is in quotes, or a comment.
func withoutTexts(statement string) string { return texts.ReplaceAllString(statement, " ") }
