package sql

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

func postgresDialer(c connectionConfig) (dialFunc, error) {
	config, err := pgx.ParseConfig(c.url)
	if err != nil {
		return nil, errors.New("it cannot be read: want postgres://user:password@host:5432/database") // the error may have the password
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = connectTimeout
	}
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "understudy " + c.Path
	}
	config.RuntimeParams["client_encoding"] = "UTF8" // the default is the encoding of the database
	several := slices.ContainsFunc(config.Fallbacks, func(other *pgconn.FallbackConfig) bool {
		return other.Host != config.Host || other.Port != config.Port
	})
	return func(ctx context.Context, writes bool) (session, error) {
		own := config.Config.Copy()
		if c.tls != nil {
			own.TLSConfig = c.tls.Client()
			own.Fallbacks = encrypted(config, own.TLSConfig)
		}
		// A row is read into memory whole. bytea comes as hexadecimal digits.
		own.MaxProtocolMessageBodyLen = int(min(2*budget.CurrentLimits().Size+1<<20, math.MaxInt32))
		if writes && several && own.ValidateConnect == nil {
			own.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		}
		conn, err := pgconn.ConnectConfig(ctx, own)
		if err != nil {
			return nil, postgresError(err)
		}
		return &postgresSession{conn: conn, style: c.style, types: map[uint32]*postgresType{}}, nil
	}, nil
}

// encrypted returns the other servers that a URL names, each with a TLS configuration that verifies its own name.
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

// postgresSession sends batches as pipelines. It leaves no state on the server between transactions, neither settings nor named statements,
// so it works through a pooler in transaction mode.
type postgresSession struct {
	conn         *pgconn.PgConn
	style        style
	rowsAffected int64
	// described is the statement of this transaction whose parameter types are in parameters.
	described  string
	parameters []uint32
	types      map[uint32]*postgresType
}

// postgresSettings fix the text format of values, whatever the server's configuration is.
var postgresSettings = fmt.Sprintf("; set local datestyle = iso; set local intervalstyle = postgres; set local extra_float_digits = 3; "+
	"set local bytea_output = hex; set local idle_in_transaction_session_timeout = %d", silence.Milliseconds())

func (s *postgresSession) begin(ctx context.Context, mode txMode) error {
	s.described = ""
	text := [...]string{txWrite: "begin", txReadOnly: "begin read only", txRepeatable: "begin isolation level repeatable read"}[mode]
	return postgresError(s.conn.Exec(ctx, text+postgresSettings).Close())
}

func (s *postgresSession) run(ctx context.Context, text string, values [][]any, visit visitor) (int, error) {
	if len(values[0]) == 0 && visit == nil { // the simple protocol, in which the text may be several statements
		if _, err := s.read(ctx, s.conn.Exec(ctx, text), nil); err != nil {
			return 0, err
		}
		return 1, nil
	}
	batch := &pgconn.Batch{}
	for i, list := range values {
		encoded, formats, err := s.encode(ctx, text, list)
		if err != nil && (i == 0 || !isContent(err) || sqlState(err) != "") {
			return 0, err
		}
		if err != nil {
			break // the next run begins with this list
		}
		if i == 0 {
			batch.ExecParams(text, encoded, nil, formats, nil)
		} else {
			batch.ExecPrepared("", encoded, formats, nil)
		}
	}
	return s.read(ctx, s.conn.ExecBatch(ctx, batch), visit)
}

// read returns how many statements have succeeded.
func (s *postgresSession) read(ctx context.Context, results *pgconn.MultiResultReader, visit visitor) (done int, err error) {
	var columns []column
	for results.NextResult() {
		result := results.ResultReader()
		if fields := result.FieldDescriptions(); visit != nil && len(fields) > 0 {
			if columns == nil { // they are the same for the whole batch
				columns = postgresColumns(fields)
			}
			err = visit(done, columns, nil)
			for err == nil && result.NextRow() {
				err = visit(done, columns, result.Values())
			}
			if err != nil {
				s.abandon(ctx, results)
				return done, err
			}
		}
		tag, err := result.Close()
		if err != nil {
			break // results has it, too
		}
		s.rowsAffected = tag.RowsAffected()
		done++
	}
	return done, postgresError(results.Close())
}

// abandon ends the session without reading the rest of a result, which may be endless.
func (s *postgresSession) abandon(ctx context.Context, results *pgconn.MultiResultReader) {
	_ = s.conn.Conn().Close()
	_ = results.Close()
	_ = s.conn.Close(ctx)
}

func (s *postgresSession) changed() int64 { return s.rowsAffected }
func (s *postgresSession) broken() bool   { return s.conn.IsClosed() }

func (s *postgresSession) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return s.conn.Close(ctx)
}
