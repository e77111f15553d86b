package sql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// The protocol of MySQL has a TIMESTAMP as local time in the zone of the session, which is ambiguous when summer time ends. But that zone
// also decides what now() and text without an offset mean. So a session leaves the server's zone only for statements that transfer instants.

// zoneKind is the zone that a statement needs. A later kind also serves the instants of an earlier one.
type zoneKind int

const (
	zoneServer zoneKind = iota
	// zoneOffset is the offset that the server's zone has now: a TIMESTAMP is exact, and now() is still local time.
	zoneOffset
	// zoneUTC is for an instant whose column is not known. Only in UTC does one text suit both TIMESTAMP and DATETIME.
	zoneUTC
)

// mysqlZones is the time zone of a session.
type mysqlZones struct {
	// names has the value of time_zone for each kind. current is the one that is set.
	names   [zoneUTC + 1]string
	current string
	// offset is the zone of zoneOffset.
	offset *time.Location
	// pinned says that the URL names a zone other than UTC. The session then keeps it, and times are not converted.
	pinned bool
}

// zoneColumns are what newZones needs of the server.
const zoneColumns = "@@session.time_zone, @@system_time_zone, timestampdiff(second, utc_timestamp(), now())"

// errNeedsOffset says that a query has to be repeated in zoneOffset.
var errNeedsOffset = errors.New("the result has a TIMESTAMP")

// newZones takes the values of zoneColumns. inURL says that the URL has set the zone.
func newZones(values []string, inURL bool) mysqlZones {
	name := values[0]
	z := mysqlZones{names: [...]string{name, name, name}, current: name, offset: time.UTC}
	if z.pinned = inURL && name != "+00:00"; inURL || name == "UTC" || name == "SYSTEM" && values[1] == "UTC" {
		return z
	}
	if seconds, _ := strconv.Atoi(values[2]); seconds <= 13*60*60 { // MariaDB accepts no larger offset
		z.offset = time.FixedZone("", seconds)
	}
	z.names[zoneOffset], z.names[zoneUTC] = time.Time{}.In(z.offset).Format("-07:00"), "+00:00"
	return z
}

// location is the zone of a TIMESTAMP in the protocol, unless the session is in zoneServer.
func (z *mysqlZones) location() *time.Location {
	if z.current == z.names[zoneOffset] {
		return z.offset
	}
	return time.UTC
}

// exact reports whether location applies.
func (z *mysqlZones) exact() bool {
	return z.current == z.names[zoneOffset] || z.current == z.names[zoneUTC]
}

func (s *mysqlSession) setZone(ctx context.Context, kind zoneKind) error {
	name := s.zones.names[kind]
	if name == s.zones.current {
		return nil
	}
	if _, err := s.conn.ExecContext(ctx, fmt.Sprintf("set time_zone = '%s'", name), nil); err != nil {
		return s.classify(err)
	}
	s.zones.current = name
	return nil
}

// enterZone sets the zone for the first list of values, and returns how many of the lists can run in it.
func (s *mysqlSession) enterZone(ctx context.Context, statement *mysqlStatement, values [][]any, wantsResults bool) (int, error) {
	if isInternal(ctx) || s.zones.names[zoneServer] == s.zones.names[zoneUTC] {
		return len(values), nil
	}
	least := zoneServer
	// A result may have a TIMESTAMP. Only a statement that does not write can be repeated when that turns out.
	if wantsResults && (statement.hasTimestamp || !s.readOnly && !statement.noResult) {
		least = zoneOffset
	}
	zone := least
	for i, list := range values {
		kind, hasLocal, err := s.zoneOf(ctx, statement, list)
		if err != nil {
			return 0, err
		}
		if kind = max(kind, least); i == 0 {
			zone = kind
		} else if kind > zone || kind < zone && (hasLocal || zone == zoneUTC) {
			return i, s.setZone(ctx, zone)
		}
	}
	return len(values), s.setZone(ctx, zone)
}

// zoneOf returns the zone that values need. hasLocal says that one of them is text without an offset for a TIMESTAMP.
func (s *mysqlSession) zoneOf(ctx context.Context, statement *mysqlStatement, values []any) (kind zoneKind, hasLocal bool, err error) {
	for i, value := range values {
		v, err := s.typed(ctx, statement, i, value)
		if err != nil {
			return kind, false, err
		}
		text, isText := v.value.(string)
		_, isInstant := v.value.(time.Time)
		switch {
		case v.needsUTC():
			kind = zoneUTC
		case v.typ == "timestamp" && (isText || isInstant):
			if _, zoned := parseZoned(text); zoned || isInstant {
				kind = max(kind, zoneOffset)
			} else {
				hasLocal = true
			}
		}
	}
	return kind, hasLocal, nil
}
