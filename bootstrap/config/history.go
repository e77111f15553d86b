package config

import "time"

// History has the settings of the history of messages.
type History struct {
	Enabled bool
	MaxAge  time.Duration
	// MaxSize is in bytes.
	MaxSize int64
}
