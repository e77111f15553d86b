package loader

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// A plugin may write so many lines at once, and then so many a second: 4 GB a day at most, where one that floods its output
	// would fill a disk in minutes. A line counts once for each lineUnit bytes that it has begun.
	linesAtOnce    = 5000
	linesPerSecond = 100
	lineUnit       = 512
	// leftOutEvery is how often the log says how many lines it lacks.
	leftOutEvery = 10 * time.Second
)

// ration is the way from a plugin's output to the node's log, and bounds what takes it. Warnings and errors have a bound of their
// own, so that chatter does not push them out. Safe for concurrent use.
type ration struct {
	logger *slog.Logger

	mu               sync.Mutex // guards what follows
	chatter, trouble *rate.Limiter
	leftOut          int
	// telling schedules the log line about leftOut; nil if leftOut is 0.
	telling *time.Timer
}

func newRation(logger *slog.Logger) *ration {
	return &ration{
		logger: logger, chatter: rate.NewLimiter(linesPerSecond, linesAtOnce), trouble: rate.NewLimiter(linesPerSecond, linesAtOnce),
	}
}

// line logs what was no record, with the stream that it came from.
func (r *ration) line(level slog.Level, text, stream string) {
	if r.admit(level, len(text)) {
		r.logger.Log(context.Background(), level, text, "stream", stream)
	}
}

// record logs a record that took so many bytes.
func (r *ration) record(record slog.Record, size int) {
	if r.admit(record.Level, size) {
		emit(r.logger, record)
	}
}

// admit reports whether a line may be written, and counts it if not.
func (r *ration) admit(level slog.Level, size int) bool {
	if !r.logger.Enabled(context.Background(), level) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	limit := r.chatter
	if level >= slog.LevelWarn {
		limit = r.trouble
	}
	if limit.AllowN(time.Now(), 1+size/lineUnit) {
		return true
	}
	r.leftOut++
	if r.telling == nil {
		r.telling = time.AfterFunc(leftOutEvery, r.tell)
	}
	return false
}

// tell logs the number of omitted lines, if there are any.
func (r *ration) tell() {
	r.mu.Lock()
	n := r.leftOut
	if r.telling != nil {
		r.telling.Stop()
	}
	r.leftOut, r.telling = 0, nil
	r.mu.Unlock()
	if n > 0 {
		r.logger.Warn("the plugin writes more than the log takes, and lines were left out", "lines", n, "most_per_second", linesPerSecond)
	}
}
