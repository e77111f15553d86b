package sql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// serverClock is the time of a database server.
type serverClock struct {
	now time.Time
	// offset is that of the session's zone, and laterOffset what it will be in two hours.
	offset, laterOffset time.Duration
	// zone is sortColumn.zone. namedZone is set if instants are in a zone whose offset can change, so that zone does not apply.
	zone      *time.Location
	namedZone string
}

const (
	postgresClock = "select to_char(now() at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS.US'), extract(timezone from now())::integer, " +
		"extract(timezone from now() + interval '2 hours')::integer"
	mysqlClock = "select utc_timestamp(6), timestampdiff(second, utc_timestamp(), now()), " +
		"timestampdiff(second, utc_timestamp() + interval 2 hour, from_unixtime(unix_timestamp() + 7200))"
)

// readClock leaves a session of MySQL in a zone with a fixed offset, in which a TIMESTAMP is exact.
func readClock(ctx context.Context, l *link) (serverClock, error) {
	s, isMySQL := l.session.(*mysqlSession)
	if !isMySQL {
		return queryClock(ctx, l, postgresClock)
	}
	limited, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	if err := s.setZone(limited, zoneServer); err != nil {
		return serverClock{}, err
	}
	clock, err := queryClock(ctx, l, mysqlClock)
	if err == nil {
		err = s.setZone(limited, zoneOffset)
	}
	if clock.zone = s.zones.location(); s.zones.pinned {
		clock.zone = time.FixedZone("", int(clock.offset.Seconds()))
		if name := s.zones.current; !strings.ContainsAny(name[:1], "+-") && !utcZone.MatchString(name) {
			clock.namedZone = name
		}
	}
	return clock, err
}

func queryClock(ctx context.Context, l *link, query string) (serverClock, error) {
	rows, err := l.query(ctx, query)
	if err != nil {
		return serverClock{}, err
	}
	if len(rows) != 1 {
		return serverClock{}, errors.New("the server does not report its time")
	}
	now, wrongTime := time.Parse(mysqlTime, rows[0][0])
	offset, wrongOffset := strconv.Atoi(rows[0][1])
	later, wrongLater := strconv.Atoi(rows[0][2])
	if err := errors.Join(wrongTime, wrongOffset, wrongLater); err != nil {
		return serverClock{}, fmt.Errorf("the time of the server: %w", err)
	}
	return serverClock{now: now, offset: time.Duration(offset) * time.Second, laterOffset: time.Duration(later) * time.Second}, nil
}

// wallClock returns the lowest value that a column without a zone can still get. Before daylight saving time ends, that is an hour less
// than the local time. If the file does not say whether such columns hold UTC or local time, both are allowed for.
func (c serverClock) wallClock(holdsUTC, holdsLocal bool) time.Time {
	local := min(c.offset, c.laterOffset)
	switch {
	case holdsLocal:
		return c.now.Add(local)
	case holdsUTC:
		return c.now
	}
	return c.now.Add(min(local, 0))
}
