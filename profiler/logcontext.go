package profiler

import (
	"bytes"
	"log/slog"
	"runtime"
	"strconv"
	"sync"
)

// The attributes of a log line that is about a message.
const (
	LogMessageID = "message-id"
	LogParentID  = "parent-message-id"
)

// LogContext records which message a goroutine works on, so that each log line which is written there can carry its id, whichever code
// writes it: components do not have the message id. It is what the LoggingContextAspect weaves; in Interlok that is the thread's diagnostic
// context. Lines that a component writes in a goroutine of its own carry nothing.
//
// A nil LogContext is one that is not woven: it gives scopes that do nothing. Its methods may be called from any goroutine.
type LogContext struct {
	// scopes are those of the goroutines that have one, by the goroutines' ids.
	scopes sync.Map // uint64 to *LogScope
}

// Enter begins a scope for the calling goroutine, which has to Leave it before it ends.
func (c *LogContext) Enter() *LogScope {
	if c == nil {
		return nil
	}
	return &LogScope{context: c}
}

// Attrs returns the ids of the message that the calling goroutine works on, none if it works on none.
func (c *LogContext) Attrs() []slog.Attr {
	if c == nil {
		return nil
	}
	found, ok := c.scopes.Load(goroutineID())
	if !ok {
		return nil
	}
	s, ok := found.(*LogScope)
	if !ok || s.message == "" {
		return nil
	}
	attrs := []slog.Attr{slog.String(LogMessageID, s.message)}
	if s.parent != "" {
		attrs = append(attrs, slog.String(LogParentID, s.parent))
	}
	return attrs
}

// LogScope is the message that one goroutine works on. Only that goroutine may use it. A nil scope does nothing.
type LogScope struct {
	context         *LogContext
	goroutine       uint64
	message, parent string
}

// Set records the ids of the current message and its parent; both may be empty.
func (s *LogScope) Set(message, parent string) {
	if s == nil {
		return
	}
	if s.message, s.parent = message, parent; message != "" && s.goroutine == 0 { // not in Enter, because a takeover starts all workers at once
		s.goroutine = goroutineID()
		s.context.scopes.Store(s.goroutine, s)
	}
}

// Leave ends the scope.
func (s *LogScope) Leave() {
	if s != nil {
		s.context.scopes.Delete(s.goroutine)
	}
}

// goroutineID reads the id of the calling goroutine from the first line of its stack, "goroutine 7 [running]:". It costs
// some microseconds, which is paid once by each worker, and by each log line.
func goroutineID() uint64 {
	var line [64]byte
	text := bytes.TrimPrefix(line[:runtime.Stack(line[:], false)], []byte("goroutine "))
	if end := bytes.IndexByte(text, ' '); end >= 0 {
		text = text[:end]
	}
	id, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return 0 // no goroutine has it, so that nothing is said of anybody's message
	}
	return id
}
