package interlok

import (
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// lineWidth is the length at which lines are folded. Deeply nested code gets at least minWidth.
const lineWidth, minWidth = 120, 60

// arrange makes the steps of a service one step, with the service's comments.
//
// That is only for an import. A node that runs adapter.xml keeps the steps of 0.3.0, whose messages in flight record only the id of a step.
func arrange(s *scope, e *element, steps []step) []step {
	name := ""
	switch {
	case e.has("services"):
		if e.id() != "" && steps[0].id != "" { // otherwise the step gets the id of the list
			name = e.kind() + " " + strings.Join(strings.Fields(e.id()), " ")
		}
	case e.kind() == "shared-service", steps[len(steps)-1].kind == "reply": // a reply may become the producer
	case len(steps) > 1 && s.flow.depth == len(s.expanding):
		if steps[0].id == e.id() {
			steps[0].id = ""
		}
		steps = untilFailure(steps)
	}
	steps[0].comment = joinLines(name, commentsOf(e), steps[0].comment)
	return steps
}

// describe adds the comments of an element.
func (o *object) describe(e *element) *object {
	o.comment = joinLines(commentsOf(e), o.comment)
	return o
}

// commentsOf returns the comments of an element, and of those below it that have no place of their own.
func commentsOf(e *element) string {
	if e == nil {
		return ""
	}
	e.described = true
	var lines []string
	var gather func(*element)
	gather = func(e *element) {
		for line := range strings.Lines(strings.Join(e.comments, "\n")) {
			lines = append(lines, wrapWords(spec.KeepVariables(unprintable.ReplaceAllString(line, " "))))
		}
		for _, c := range e.children {
			if !c.described {
				gather(c)
			}
		}
	}
	gather(e)
	return joinLines(lines...)
}

var unprintable = regexp.MustCompile(`[\pC\x{FFFD}-\x{FFFF}]`)

func joinLines(lines ...string) string {
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

func wrapWords(text string) string {
	const room = 100
	return fill(strings.SplitAfter(strings.Join(strings.Fields(text), " "), " "), "  ", room)
}

// fill joins pieces, and starts an indented line before each that does not fit.
func fill(pieces []string, indent string, width int) string {
	var out strings.Builder
	line := ""
	for _, piece := range pieces {
		if len(line)+len(piece) > width && strings.TrimSpace(line) != "" {
			out.WriteString(strings.TrimRight(line, " ") + "\n")
			line = indent
		}
		line += piece
	}
	return out.String() + line
}

// codeOptions are the options whose values are Bloblang.
var codeOptions = []string{"mapping", "split_mapping", "join_mapping", "check", "values", "parameters-from"}

// fold breaks the long lines of Bloblang below n, which is the value of a key and has this indentation.
func fold(n *yaml.Node, key string, indentation int) {
	for i, child := range n.Content {
		if n.Kind == yaml.SequenceNode {
			fold(child, key, indentation+2)
		} else if i%2 == 1 && key != "headers" && key != "endpoint_params" { // the user chooses the keys of these
			fold(child, n.Content[i-1].Value, indentation+2)
		}
	}
	width := max(lineWidth-indentation, minWidth)
	if n.Kind != yaml.ScalarNode || !slices.Contains(codeOptions, key) || len(key)+len(n.Value) <= width {
		return
	}
	lines := strings.Split(n.Value, "\n")
	for i, line := range lines {
		if code := strings.TrimLeft(line, " "); len(line) > width && !strings.HasPrefix(code, "#") {
			lines[i] = fill(codePieces(line, width), strings.TrimSuffix(line, code)+"  ", width)
		}
	}
	n.Value, n.Style = strings.Join(lines, "\n"), yaml.LiteralStyle
}

var (
	// codeBreak matches a string, or a token after which Bloblang allows a line break.
	codeBreak = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|, |\{ |&& |\|\| | \+ |\)\.\b`)
	// textPiece matches the content of a string up to a place at which it may be split, which is never in an escape or a variable.
	textPiece = regexp.MustCompile(`(?:\$\{[^}]*\}|\\[^n]|[^\\ >,&])*(?:\\n|[ >,&]|$)`)
)

// codePieces splits a line of Bloblang where it may be broken. A string that is too long becomes a sum of strings.
func codePieces(line string, width int) (pieces []string) {
	const margin = 10
	start := 0
	for _, at := range codeBreak.FindAllStringIndex(line, -1) {
		token := line[at[0]:at[1]]
		if token[0] != '"' {
			pieces, start = append(pieces, line[start:at[1]]), at[1]
			continue
		}
		isKey := strings.HasSuffix(line[:at[0]], "meta ") || strings.HasSuffix(line[:at[0]], "@") || strings.HasPrefix(line[at[1]:], " =>")
		if len(token) <= width-margin || isKey {
			continue
		}
		pieces, start = append(pieces, line[start:at[0]]+"("), at[1]
		text := ""
		for _, word := range textPiece.FindAllString(token[1:len(token)-1], -1) {
			if text != "" && len(text)+len(word) > width-margin {
				pieces, text = append(pieces, `"`+text+`" + `), ""
			}
			text += word
		}
		rest := codePieces(line[start:], width)
		rest[0] = `"` + text + `")` + rest[0]
		return append(pieces, rest...)
	}
	return append(pieces, line[start:])
}
