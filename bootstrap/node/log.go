package node

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/internal/logid"
)

// newLogger writes text or JSON lines. Each carries what attrs returns at that moment: the node, its role and
// its term.
func newLogger(w io.Writer, format string, level slog.Level, attrs func() []slog.Attr) *slog.Logger {
	opt := &slog.HandlerOptions{Level: level, ReplaceAttr: shownAttr}
	out := newBoundedWriter(w)
	var h slog.Handler = slog.NewTextHandler(out, opt)
	if format == "json" {
		h = slog.NewJSONHandler(out, opt)
	}
	return slog.New(nodeHandler{h, attrs, out})
}

// logWriteTimeout is how long the node waits until a line of the log is written.
const logWriteTimeout = time.Second

// boundedWriter drops lines that cannot be written in time, for instance because standard error is a full pipe to a supervisor that hangs.
// With a plain writer each part of the node that logs would hang as well, while the election, a process of its own, kept the node's role.
type boundedWriter struct {
	write    func()        // writes line; it runs in a goroutine of its own
	written  chan struct{} // gets a token when write has returned
	patience *time.Timer

	mu   sync.Mutex
	busy bool   // a write is under way, as far as is known; guarded by mu
	line []byte // guarded by mu; it is not changed while a write is under way
	lost uint64 // how many lines were dropped since that was logged last; guarded by mu
}

func newBoundedWriter(to io.Writer) *boundedWriter {
	w := &boundedWriter{written: make(chan struct{}, 1), patience: time.NewTimer(logWriteTimeout)}
	w.patience.Stop()
	w.write = func() {
		_, _ = to.Write(w.line) // an error has no other place to be logged
		w.written <- struct{}{}
	}
	return w
}

// Write implements io.Writer. It returns when the line has been written, or after logWriteTimeout.
func (w *boundedWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stuckLocked() {
		w.lost++
		return len(line), nil
	}
	w.line, w.busy = append(w.line[:0], line...), true // a copy: the handler uses line again
	go w.write()
	w.patience.Reset(logWriteTimeout)
	defer w.patience.Stop()
	select {
	case <-w.written:
		w.busy = false
	case <-w.patience.C:
	}
	return len(line), nil
}

func (w *boundedWriter) stuckLocked() bool {
	select {
	case <-w.written:
		w.busy = false
	default:
	}
	return w.busy
}

// missed returns how many lines were dropped since the last call. It is 0 as long as a write hangs.
func (w *boundedWriter) missed() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lost == 0 || w.stuckLocked() {
		return 0
	}
	lost := w.lost
	w.lost = 0
	return lost
}

// shownAttr names the level trace, and hides the values in message ids.
func shownAttr(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.LevelKey && a.Value.Any() == config.LevelTrace {
		return slog.String(slog.LevelKey, "TRACE")
	}
	return logid.Attr(a)
}

// nodeHandler adds the attributes that change over time to each record: the node, its role and its term. A record of a plugin may have some of
// them already, and keeps these: the plugin knows of a promotion before the host does.
type nodeHandler struct {
	slog.Handler
	attrs func() []slog.Attr
	out   *boundedWriter
}

func (h nodeHandler) Handle(ctx context.Context, r slog.Record) error {
	if lost := h.out.missed(); lost > 0 {
		gap := slog.NewRecord(r.Time, slog.LevelWarn, "lines of this log were lost, because they were not read in time", 0)
		gap.Add("lines", lost)
		_ = h.Handler.Handle(ctx, gap)
	}
	for _, a := range h.attrs() {
		if !has(r, a.Key) {
			r.AddAttrs(a)
		}
	}
	return h.Handler.Handle(ctx, r)
}

func has(r slog.Record, key string) (found bool) {
	r.Attrs(func(a slog.Attr) bool {
		found = found || a.Key == key
		return !found
	})
	return found
}

func (h nodeHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return nodeHandler{h.Handler.WithAttrs(attrs), h.attrs, h.out}
}

func (h nodeHandler) WithGroup(name string) slog.Handler {
	return nodeHandler{h.Handler.WithGroup(name), h.attrs, h.out}
}
