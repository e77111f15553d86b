package failover

import "time"

// quietTime is the minimum interval between repetitions of a warning.
const quietTime = time.Minute

// quietMost limits the number of remembered warnings, because a sender can forge any number of node ids.
const quietMost = 1024

// Quiet rate-limits warnings, so that a node does not log the same one for every datagram. The zero value is ready to use. It is not safe
// for concurrent use.
type Quiet struct{ given map[string]time.Duration }

// First reports whether a warning was not given in the last minute, and remembers it. now is by the node's clock.
func (q *Quiet) First(key string, now time.Duration) bool {
	if at, given := q.given[key]; given && now-at < quietTime {
		return false
	}
	if q.given == nil || len(q.given) >= quietMost {
		q.given = make(map[string]time.Duration)
	}
	q.given[key] = now
	return true
}

// End forgets a warning whose cause is resolved, so that a recurrence is logged at once.
func (q *Quiet) End(key string) { delete(q.given, key) }
