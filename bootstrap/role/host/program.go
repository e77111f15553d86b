package host

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
	"unicode/utf8"
)

// program is a command of the configuration: a hook, or a check.
type program struct {
	words []string
	env   []string
	// line is given each line of the output, one at a time; long ones are cut.
	line func(text string)
}

// The bounds of a program's output, and how long a child that it left behind may hold its output open.
const (
	maxOutputLine  = 1024
	maxOutputLines = 200
	outputTimeout  = time.Second
)

// maxSaid limits the program output that is quoted in an error, in bytes.
const maxSaid = 256

// run runs the program and waits for it. When ctx ends its process group is killed. The error includes the last line of output.
func (p program) run(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, p.words[0], p.words[1:]...)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.WaitDelay = outputTimeout
	output := &lineWriter{line: p.line}
	cmd.Stdout, cmd.Stderr = output, output // one writer for both, so they are written one after the other
	runtime.LockOSThread()                  // the parent-death signal is tied to the thread
	defer runtime.UnlockOSThread()
	err := runAsGroup(cmd)
	output.flush()
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay) && ctx.Err() == nil:
		return nil // a leftover child process may hold the output open
	case ctx.Err() != nil:
		err = fmt.Errorf("it was killed: %w", context.Cause(ctx))
	}
	if output.last != "" {
		return fmt.Errorf("%w, its output ended with: %s", err, output.last)
	}
	return err
}

// lineWriter cuts what is written into lines.
type lineWriter struct {
	line  func(string)
	rest  []byte
	lines int
	// last is the last line that was not blank, cut to maxSaid.
	last string
}

var _ io.Writer = (*lineWriter)(nil)

func (w *lineWriter) Write(text []byte) (int, error) {
	written := len(text)
	for len(text) > 0 {
		line, rest, ended := bytes.Cut(text, []byte{'\n'})
		if room := maxOutputLine - len(w.rest); len(line) > room {
			line = line[:room]
		}
		w.rest = append(w.rest, line...)
		if !ended {
			break
		}
		w.flush()
		text = rest
	}
	return written, nil
}

func (w *lineWriter) flush() {
	line := bytes.TrimRight(w.rest, "\r")
	w.rest = w.rest[:0]
	if len(line) == 0 {
		return
	}
	w.lines++
	if text := strings.TrimSpace(printableLine(line[:min(len(line), maxSaid)])); text != "" {
		w.last = text
	}
	switch {
	case w.line == nil || w.lines > maxOutputLines:
	case w.lines == maxOutputLines:
		w.line("... and more, which is not shown")
	default:
		w.line(printableLine(line))
	}
}

// printableLine keeps a program from writing control characters into a log.
func printableLine(line []byte) string {
	var out bytes.Buffer
	scanner := bufio.NewScanner(bytes.NewReader(line))
	scanner.Split(bufio.ScanRunes)
	for scanner.Scan() {
		if r, _ := utf8.DecodeRune(scanner.Bytes()); r < ' ' || r == 0x7f {
			out.WriteByte(' ')
			continue
		}
		out.Write(scanner.Bytes())
	}
	return out.String()
}
