package message

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
)

// ExactValues reports whether the compatibility level asks for exact values in mappings.
func ExactValues() bool { return !compatibility.MethodLegacy().InexactValues }

// These are global because Bloblang gives a method nothing but its arguments.
var (
	logger atomic.Pointer[slog.Logger]
	warned sync.Map
)

// SetLogger sets where the methods of this process warn of a doubtful result.
func SetLogger(log *slog.Logger) {
	logger.Store(log)
	warned.Clear()
}

// WarnOnce logs each text once. The text must not depend on the content of a message.
func WarnOnce(text string, attributes ...any) {
	if log := logger.Load(); log != nil {
		if _, again := warned.LoadOrStore(text, true); !again {
			log.Warn(text, attributes...)
		}
	}
}
