package sql

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/internal/certs"
)

// Place is a component's place in the adapter, and what it has of the process.
type Place struct {
	// Path is adapter/channel/workflow/id; Dir is where relative paths begin.
	Path, Dir string
	Logger    *slog.Logger
	// Updates is shared by the components of an adapter file.
	Updates *Updates
}

// adapterID is the first part of the path.
func (p Place) adapterID() string {
	id, _, _ := strings.Cut(p.Path, "/")
	return id
}

// connectionConfig is how to reach a database.
type connectionConfig struct {
	Place
	url     string
	dialect *dialect
	// caFile replaces the system's certificate authorities; certFile and keyFile are our own certificate.
	caFile, certFile, keyFile string
	// connections is how many may be open at a time.
	connections int
	timeout     time.Duration
}

// WriterConfig says how what is written is protected.
type WriterConfig struct {
	// fenced keeps out what an older master writes.
	fenced bool
	// remember is for how long a message that was written is known.
	remember time.Duration
	// create makes the tables for both, if they are missing.
	create bool
}

// ProducerConfig is what a producer is made from.
type ProducerConfig struct {
	connectionConfig
	WriterConfig
	statement string
	values    *values
}

// ServiceConfig is what a service is made from.
type ServiceConfig struct {
	connectionConfig
	WriterConfig
	statement string
	values    *values
	// field is where the result goes in the content; "" replaces the content.
	field string
	// one: the result is a row, not a list of rows.
	one bool
}

// ConsumerConfig is what a consumer is made from.
type ConsumerConfig struct {
	connectionConfig
	table, key, where, mark, order string
	remove                         bool
	poll                           time.Duration
	prefetch                       int
	// compare are the columns that identify a row together with its key; all if it is empty.
	compare []string
}

const (
	defaultTimeout     = 10 * time.Second
	defaultConnections = 16
	defaultRemember    = 7 * 24 * time.Hour
	defaultPoll        = time.Second
	defaultPrefetch    = 100
)

func readConnection(fields *document.Fields, place Place) connectionConfig {
	c := connectionConfig{
		Place: place, url: fields.Required("url", "postgres://user@host/database"),
		caFile: fields.Text("ca-file", ""), certFile: fields.Text("cert-file", ""), keyFile: fields.Text("key-file", ""),
		connections: readNumber(fields, "connections", defaultConnections),
		timeout:     fields.Duration("timeout", defaultTimeout, 100*time.Millisecond),
	}
	for _, path := range []*string{&c.caFile, &c.certFile, &c.keyFile} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(place.Dir, *path)
		}
	}
	if (c.certFile == "") != (c.keyFile == "") {
		fields.Fault("cert-file", "cert-file and key-file belong together; want both or none")
	}
	if _, err := c.tls(); err != nil {
		fields.Fault("ca-file", "%v", err)
	}
	scheme, _, _ := strings.Cut(c.url, "://")
	if c.dialect = dialects[scheme]; c.dialect == nil {
		c.dialect = dialects["postgres"] // for checking the rest
		if c.url != "" {
			fields.Fault("url", "want one that begins with postgres:// or mysql:// (MariaDB, too)")
		}
	} else if _, err := c.dialect.dialer(c); err != nil {
		fields.Fault("url", "%v", err)
	}
	return c
}

// tls returns nil without any files.
func (c *connectionConfig) tls() (*tls.Config, error) {
	if c.caFile == "" && c.certFile == "" {
		return nil, nil
	}
	result := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.caFile != "" {
		var err error
		if result.RootCAs, err = certs.LoadPool(c.caFile); err != nil {
			return nil, err
		}
	}
	if c.certFile != "" && c.keyFile != "" {
		certificate, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
		if err != nil {
			return nil, err
		}
		result.Certificates = []tls.Certificate{certificate}
	}
	return result, nil
}

func readWriter(fields *document.Fields) WriterConfig {
	return WriterConfig{
		fenced:   fields.Bool("fence", true),
		remember: fields.Duration("remember", defaultRemember, time.Minute),
		create:   fields.Bool("create-tables", true),
	}
}

// ReadProducerConfig reads the options; no server is asked. What is wrong stays in fields.
func ReadProducerConfig(fields *document.Fields, place Place) ProducerConfig {
	c := ProducerConfig{connectionConfig: readConnection(fields, place), WriterConfig: readWriter(fields)}
	c.statement, c.values = readStatement(fields, c.dialect, "insert into orders (id, content) values ($1, $2)")
	place.Updates.record(&c.connectionConfig, c.statement)
	return c
}

// ReadServiceConfig reads the options; no server is asked. What is wrong stays in fields.
func ReadServiceConfig(fields *document.Fields, place Place) ServiceConfig {
	c := ServiceConfig{
		connectionConfig: readConnection(fields, place), WriterConfig: readWriter(fields),
		field: fields.Text("field", ""),
		one:   fields.Choice("result", "rows", "rows", "row") == "row",
	}
	c.statement, c.values = readStatement(fields, c.dialect, "select name from customers where id = $1")
	place.Updates.record(&c.connectionConfig, c.statement)
	return c
}

// name is a table or a column, with its schema, and in quotes if the file has them.
var name = regexp.MustCompile("^(?:[\\pL_][\\pL\\d_$]*|\"[^\"]+\"|`[^`]+`)(?:\\.(?:[\\pL_][\\pL\\d_$]*|\"[^\"]+\"|`[^`]+`))*$")

// ReadConsumerConfig reads the options; no server is asked. What is wrong stays in fields.
func ReadConsumerConfig(fields *document.Fields, place Place) ConsumerConfig {
	c := ConsumerConfig{
		connectionConfig: readConnection(fields, place),
		table:            fields.Required("table", "orders"), key: fields.Text("key", "id"),
		where: fields.Text("where", "done_at is null"), mark: fields.Text("mark", "done_at = current_timestamp"),
		remove:   fields.Choice("when-done", "mark", "mark", "delete") == "delete",
		poll:     fields.Duration("poll", defaultPoll, 10*time.Millisecond),
		prefetch: readNumber(fields, "prefetch", defaultPrefetch),
		compare:  fields.Texts("compare"),
	}
	c.order = fields.Text("order", c.key)
	for option, text := range map[string]string{"table": c.table, "key": c.key} {
		if text != "" && !name.MatchString(text) {
			fields.Fault(option, "%q: want a name, in quotes if it has other characters than letters, digits and _", text)
		}
	}
	return c
}

func readNumber(fields *document.Fields, key string, fallback int) int {
	text := fields.Text(key, "")
	if text == "" {
		return fallback
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > 1<<16 {
		fields.Fault(key, "%q: want a whole number, 1 or more", text)
		return fallback
	}
	return n
}

func readStatement(fields *document.Fields, d *dialect, example string) (string, *values) {
	statement := fields.Required("statement", example)
	expressions := fields.Texts("values")
	if strings.Contains(statement, "${!") {
		fields.Fault("statement", "what a message says has no place in a statement: put %s there, and an expression into values", d.placeholder(1))
		return statement, nil
	}
	if wants := d.placeholders(statement); statement != "" && wants != len(expressions) {
		fields.Fault("values", "the statement has %d placeholders (%s), and here are %d values", wants, d.placeholder(1), len(expressions))
	}
	made, err := newValues(expressions)
	if err != nil {
		fields.Fault("values", "%v", err)
	}
	return statement, made
}

// errNotOpen is returned by what is used before Open or after Close.
var errNotOpen = errors.New("not open")
