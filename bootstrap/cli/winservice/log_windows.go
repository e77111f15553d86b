package winservice

import (
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// maxLogSize is the size at which the log file is renamed to NAME.1, which replaces the previous one.
	maxLogSize = 32 << 20
	// maxEvent is below the size that the event log accepts.
	maxEvent = 16 << 10
)

// level finds the level of a log line, as text or as JSON.
var level = regexp.MustCompile(`level(?:=|":")([A-Z]+)`)

type eventWriter interface {
	Warning(id uint32, text string) error
	Error(id uint32, text string) error
}

// Log is the standard error of a service. It writes each line to a file, and copies warnings and errors to the event log. It is safe for
// concurrent use.
type Log struct {
	events eventWriter

	mu sync.Mutex
	// The fields below are guarded by mu. file is nil before Open.
	file *os.File
	// limit keeps a repeated warning from displacing the events of other programs.
	limit *rate.Limiter
}

// Open starts to append to a file, which also receives the stack traces of a crash.
func (l *Log) Open(path string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit = rate.NewLimiter(rate.Every(time.Second), 100)
	return l.openLocked(path)
}

func (l *Log) openLocked(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of the service: %w", err)
	}
	l.file = file
	return debug.SetCrashOutput(file, debug.CrashOptions{})
}

// Write takes one line. It may be called only after Open.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if found := level.FindSubmatch(line); found != nil {
		switch name := string(found[1]); {
		case name == "WARN" && l.limit.Allow():
			_ = l.events.Warning(eventLogLine, eventText(string(line)))
		case name == "ERROR" && l.limit.Allow():
			_ = l.events.Error(eventLogLine, eventText(string(line)))
		}
	}
	if info, err := l.file.Stat(); err != nil || info.Size() >= maxLogSize {
		path := l.file.Name()
		l.closeLocked()
		_ = os.Rename(path, path+".1") // it fails while a viewer holds the file, and is tried again
		if err := l.openLocked(path); err != nil {
			return 0, err
		}
	}
	return l.file.Write(line)
}

// failure records the error with which the node has ended.
func (l *Log) failure(err error) {
	text := "The node has failed: " + err.Error()
	_ = l.events.Error(eventFailed, eventText(text))
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file != nil {
		_, _ = fmt.Fprintln(l.file, text)
	}
}

func eventText(text string) string {
	return strings.ReplaceAll(strings.TrimSpace(text[:min(len(text), maxEvent)]), "\x00", " ")
}

func (l *Log) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeLocked()
}

func (l *Log) closeLocked() {
	_ = debug.SetCrashOutput(nil, debug.CrashOptions{}) // it has a duplicate of the handle
	_ = l.file.Close()                                  // harmless on a nil file
}
