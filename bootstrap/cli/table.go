package cli

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// table prints one line per row if the terminal is wide enough, wrapping the last column if needed. Otherwise it prints each value of a row
// on a separate line.
type table struct {
	titles []string
	// heads is how many leading values form the heading of a row that is printed vertically. They have no titles.
	heads int
	// tone is the colour of a value; nil for none.
	tone func(title, value string) tone
	rows [][]string
}

const (
	gap = 2 // between two columns
	// leastRoom is the minimum width of the last column when its values are wrapped.
	leastRoom = 32
)

// add appends a row, with a value for each title.
func (t *table) add(values ...any) {
	row := make([]string, len(values))
	for i, value := range values {
		row[i] = fmt.Sprint(value)
	}
	t.rows = append(t.rows, row)
}

func (t *table) print(w io.Writer, s screen) error {
	columns := make([]int, len(t.titles))
	for _, row := range append([][]string{t.titles}, t.rows...) {
		for i, value := range row {
			columns[i] = max(columns[i], utf8.RuneCountInString(value))
		}
	}
	last := len(columns) - 1
	margin := last * gap
	for _, width := range columns[:last] {
		margin += width
	}
	if s.width > 0 && margin+min(columns[last], leastRoom) > s.width {
		return t.printBelow(w, s)
	}
	var out strings.Builder
	for i, row := range append([][]string{t.titles}, t.rows...) {
		for j, value := range row {
			shade, room := normal, columns[j]+gap-utf8.RuneCountInString(value)
			if i > 0 {
				shade = t.toneOf(j, value)
			}
			if j == last {
				value, room = broken(value, margin, s.width), 0
			}
			out.WriteString(s.paint(shade, value) + strings.Repeat(" ", room))
		}
		out.WriteString("\n")
	}
	_, err := io.WriteString(w, out.String())
	return err
}

func (t *table) toneOf(column int, value string) tone {
	if t.tone == nil {
		return normal
	}
	return t.tone(t.titles[column], value)
}

// printBelow prints the values of each row vertically, and omits empty ones.
func (t *table) printBelow(w io.Writer, s screen) error {
	var out strings.Builder
	for _, row := range t.rows {
		for i, value := range row[:t.heads] {
			if i > 0 {
				out.WriteString("  ")
			}
			out.WriteString(s.paint(t.toneOf(i, value), value))
		}
		out.WriteString("\n")
		below := facts{screen: s, indent: 2}
		for i, value := range row[t.heads:] {
			if value != "" && value != "-" && value != "0" {
				below.add(t.toneOf(t.heads+i, value), strings.ToLower(t.titles[t.heads+i]), value)
			}
		}
		below.write(&out)
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// facts are names with their values, which are broken between words where a line would be longer than the terminal is wide.
type facts struct {
	screen
	// indent is the space before each name.
	indent int
	lines  []fact
}

type fact struct {
	tone        tone
	name, value string
}

func (f *facts) add(t tone, name, value string) { f.lines = append(f.lines, fact{t, name, value}) }

func (f *facts) write(w io.Writer) {
	room := 0
	for _, line := range f.lines {
		room = max(room, utf8.RuneCountInString(line.name))
	}
	margin := f.indent + room + 2
	for _, line := range f.lines {
		name := strings.Repeat(" ", f.indent) + line.name + strings.Repeat(" ", room-utf8.RuneCountInString(line.name)+2)
		fmt.Fprintln(w, f.paint(line.tone, name+broken(line.value, margin, f.width)))
	}
}

// broken wraps a text that starts after a margin. A word that is longer than a line is not split, so that it can be copied.
func broken(text string, margin, width int) string {
	if width <= 0 || margin+utf8.RuneCountInString(text) <= width {
		return text
	}
	var out strings.Builder
	length := margin
	for i, word := range strings.Fields(text) {
		size := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case length+1+size > width:
			out.WriteString("\n" + strings.Repeat(" ", margin))
			length = margin
		default:
			out.WriteString(" ")
			length++
		}
		out.WriteString(word)
		length += size
	}
	return out.String()
}
