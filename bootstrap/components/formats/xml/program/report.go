package program

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
)

// These limits apply to the messages of a program in one error.
const (
	maxLines      = 5
	maxLineLength = 400
)

// loadFailure matches the messages of libxml2 about a file that is missing, damaged or on the network. The programs continue without the
// file, and can still exit with 0.
var loadFailure = regexp.MustCompile(`^(?:I/O )?(?:warning|error) ?: (?:failed|Attempt) to load |^\S.+:\d+: (?:parser error|warning: failed to load)`)

// report collects the standard error of a process: its first lines, and what must not be missed in the later ones.
type report struct {
	lines   []string
	omitted int
	// unloaded is the first message about a file that could not be loaded.
	unloaded string
	// suspect is the first line that looks like such a message, even if it may be text of the document.
	suspect string
	// quotesInput is set after the first message about the document. Later lines can be text of the document.
	quotesInput bool
	// tooDeep is set if xsltproc has ended a recursion.
	tooDeep bool
	// last is the last line, and partial the start of an unfinished one.
	last    string
	partial []byte
}

func (r *report) Write(data []byte) (int, error) {
	for line := range bytes.Lines(data) {
		r.partial = append(r.partial, line[:min(len(line), maxLineLength-len(r.partial))]...)
		if bytes.HasSuffix(line, []byte("\n")) {
			r.add(strings.ToValidUTF8(strings.TrimSpace(string(r.partial)), ""))
			r.partial = r.partial[:0]
		}
	}
	return len(data), nil
}

// inputLine matches how libxml2 names a line of its standard input.
var inputLine = regexp.MustCompile(`^-:(\d+): (?:element \S+: )?(?:Schemas validity error : )?`)

func (r *report) add(line string) {
	r.last = line
	r.tooDeep = r.tooDeep || strings.Contains(line, "potential infinite template recursion")
	r.quotesInput = r.quotesInput || inputLine.MatchString(line)
	if r.suspect == "" && loadFailure.MatchString(line) {
		r.suspect = line
		if !r.quotesInput {
			r.unloaded = line
		}
	}
	switch {
	case line == "" || line == verdictInvalid || line == verdictValid:
	case len(r.lines) < maxLines:
		r.lines = append(r.lines, inputLine.ReplaceAllString(line, "line $1: "))
	default:
		r.omitted++
	}
}

func (r *report) String() string {
	text := strings.Join(r.lines, "; ")
	switch {
	case text == "":
		return "no message"
	case r.omitted > 0:
		return fmt.Sprintf("%s; and %d more", text, r.omitted)
	}
	return text
}
