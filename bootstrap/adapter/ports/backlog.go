package ports

import "time"

// Backlog is what waits in a source and has not been delivered yet.
type Backlog struct {
	Messages int64
	// Oldest is when the oldest of them arrived in the source, or zero if that is unknown.
	Oldest time.Time
}

// Backlogger is a Consumer that may report its backlog. It is found by assertion.
type Backlogger interface {
	// Backlog returns the latest measurement, or false if there is none. It may be called at any time, and does not block.
	Backlog() (Backlog, bool)
}

// BacklogOf returns the backlog of a consumer that is a Backlogger, and false for any other.
func BacklogOf(consumer Consumer) (Backlog, bool) {
	if backlogger, is := consumer.(Backlogger); is {
		return backlogger.Backlog()
	}
	return Backlog{}, false
}
