package loader

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// The rate limit of a plugin's log: a burst of lines, and then a number per second. Without it a plugin could fill a disk in minutes.
	// Warnings and errors share one limit and other lines another; each allows about 4.4 GB a day. A line counts once, and once more for
	// each full lineUnit bytes.
	linesAtOnce    = 5000
	linesPerSecond = 100
	lineUnit       = 512
	// leftOutEvery is how often the number of omitted lines is logged.
	leftOutEvery = 10 * time.Second
)

// ration copies a plugin's output to the node's log, with a rate limit. Warnings and errors have a separate limit, so that other lines
// cannot displace them. It is safe for concurrent use.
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

// line logs a line that is not a structured record, with the name of its stream.
func (r *ration) line(level slog.Level, text, stream string) {
	if r.admit(level, len(text)) {
		r.logger.Log(context.Background(), level, text, "stream", stream)
	}
}

// record logs a structured record, and charges its size to the rate limit.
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
