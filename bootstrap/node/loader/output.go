package loader

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/plugins/contract"
)

const (
	// longestLine is where a line is cut into pieces, in bytes.
	longestLine = 64 << 10
	// An error quotes the last tailLines lines of standard error, each cut to tailWidth. For a panic it quotes the panic's first lines and
	// the runUp lines before them, because those show the cause.
	tailLines = 8
	tailWidth = 400
	runUp     = 2
)

// output is what a plugin's process writes.
type output struct {
	log *ration
	// hello passes the first line of standard output to go-plugin, and nothing else.
	hello       *io.PipeReader
	helloWriter *io.PipeWriter

	mu    sync.Mutex // guards what follows
	first string     // the first line of standard output
	spoke bool       // there was one
	tail  []string   // the last lines of standard error, or the first of a panic
}

func newOutput(log *ration) *output {
	o := &output{log: log}
	o.hello, o.helloWriter = io.Pipe()
	return o
}

// end signals to go-plugin that no handshake will come.
func (o *output) end() { _ = o.helloWriter.Close() }

// readStdout passes the first line to go-plugin, and logs the rest so that the pipe never fills up. If there is no first line, the caller
// must call end.
func (o *output) readStdout(r io.Reader) {
	lines(r, func(line []byte) {
		o.mu.Lock()
		isHello := !o.spoke
		if isHello {
			o.first, o.spoke = string(line), true
		}
		o.mu.Unlock()
		if !isHello {
			o.log.line(slog.LevelInfo, string(line), "stdout")
			return
		}
		// An error means that go-plugin has given up. The line is truncated, because go-plugin would not read the rest of a longer one, and
		// this write would block forever.
		hello := string(line[:min(len(line), bufio.MaxScanTokenSize/2)])
		_, _ = io.WriteString(o.helloWriter, contract.NormalizeHandshake(hello)+"\n")
		o.end()
	})
}

// readStderr passes the plugin's log on and remembers its last lines.
func (o *output) readStderr(r io.Reader) {
	panicking := false
	lines(r, func(line []byte) {
		text := string(line)
		record, ok := parseRecord(line)
		if ok {
			panicking = false // who logs lives on
			o.keep(text, tailLines-1)
			o.log.record(record, len(line))
			return
		}
		switch {
		case panicking:
			o.keep(text, tailLines)
		case strings.HasPrefix(text, "panic: ") || strings.HasPrefix(text, "fatal error: "):
			panicking = true
			o.keep(text, runUp)
		default:
			o.keep(text, tailLines-1)
		}
		level := slog.LevelInfo
		if panicking {
			level = slog.LevelError
		}
		o.log.line(level, text, "stderr")
	})
}

// keep appends a line to the tail, after trimming the tail to its last before lines. A full tail takes no more lines.
func (o *output) keep(text string, before int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tail = o.tail[max(0, len(o.tail)-before):]
	if len(o.tail) < tailLines {
		o.tail = append(o.tail, cut(text, tailWidth))
	}
}

// firstLine is the first line of standard output, if there was one.
func (o *output) firstLine() (string, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.first, o.spoke
}

// lastLines are the last lines of standard error, each indented, or nothing.
func (o *output) lastLines() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.tail) == 0 {
		return ""
	}
	return "\nits last output on standard error:\n    " + strings.Join(o.tail, "\n    ")
}

// lines calls each for every line, without its line ending; the slice is valid until each returns. An overlong line is passed in pieces.
// lines returns when either end of the pipe is closed.
func lines(r io.Reader, each func(line []byte)) {
	reader := bufio.NewReaderSize(r, longestLine)
	for {
		line, err := reader.ReadSlice('\n')
		if line = bytes.TrimRight(line, "\r\n"); len(line) > 0 {
			each(line)
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// cut shortens text to about width bytes.
func cut(text string, width int) string {
	if len(text) <= width {
		return text
	}
	return strings.ToValidUTF8(text[:width], "") + "..."
}

// lineLog is a writer whose lines go to the log. What a plugin prints once it serves reaches us through
// go-plugin in arbitrary pieces.
type lineLog struct {
	log    *ration
	stream string

	mu   sync.Mutex // guards rest
	rest []byte
}

// Write implements io.Writer.
func (l *lineLog) Write(data []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rest = append(l.rest, data...)
	for {
		line, rest, found := bytes.Cut(l.rest, []byte("\n"))
		if !found && len(l.rest) < longestLine {
			return len(data), nil
		}
		if text := string(bytes.TrimRight(line, "\r")); text != "" {
			l.log.line(slog.LevelInfo, text, l.stream)
		}
		l.rest = bytes.Clone(rest)
	}
}
