package component

import "time"

// Schedule has the times at which a consumer works. It must be safe for concurrent use.
type Schedule interface {
	// Next returns the first time after the given one, or the zero time if there is none.
	Next(after time.Time) time.Time
}
