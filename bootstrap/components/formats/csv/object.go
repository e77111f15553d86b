package csv

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf8"
)

// uniqueNames renames the second column "name" to "name_2", and so on, so that no cell overwrites another. A name that occurs once is
// never changed.
func uniqueNames(names []string) []string {
	taken := make(map[string]bool, len(names))
	for _, name := range names {
		taken[name] = true
	}
	unique, last := slices.Clone(names), make(map[string]int, len(names))
	for i, name := range names {
		if last[name]++; last[name] == 1 {
			continue
		}
		for taken[fmt.Sprintf("%s_%d", name, last[name])] {
			last[name]++
		}
		unique[i] = fmt.Sprintf("%s_%d", name, last[name])
		taken[unique[i]] = true
	}
	return unique
}

// objectFormat writes rows as JSON objects with sorted keys, as Benthos writes a map. Bytes need a tenth of the memory of maps.
type objectFormat struct {
	// order has the indexes of the columns, sorted by name. keys has `"name":` for each column.
	order []int
	keys  [][]byte
	// overhead is the size of an object whose values are empty strings.
	overhead int
}

func newObjectFormat(names []string) *objectFormat {
	f := &objectFormat{overhead: len("{")}
	for i, name := range names {
		f.order = append(f.order, i)
		f.keys = append(f.keys, append(appendString(nil, []byte(name)), ':'))
		f.overhead += len(f.keys[i]) + len(`"",`)
	}
	slices.SortFunc(f.order, func(a, b int) int { return cmp.Compare(names[a], names[b]) })
	return f
}

// append appends an object. value appends the value of a column.
func (f *objectFormat) append(out []byte, value func(out []byte, column int) ([]byte, error)) ([]byte, error) {
	out = append(out, '{')
	for n, column := range f.order {
		if n > 0 {
			out = append(out, ',')
		}
		var err error
		if out, err = value(append(out, f.keys[column]...), column); err != nil {
			return nil, err
		}
	}
	return append(out, '}'), nil
}

// appendString appends valid UTF-8 as a JSON string, with the same escapes as encoding/json without those for HTML.
func appendString(out, text []byte) []byte {
	out = append(out, '"')
	for len(text) > 0 {
		c, size := utf8.DecodeRune(text)
		switch {
		case c == '"' || c == '\\':
			out = append(out, '\\', text[0])
		case c >= '\b' && c <= '\r' && c != '\v':
			out = append(out, '\\', "btnvfr"[c-'\b'])
		case c < ' ' || c == '\u2028' || c == '\u2029':
			out = fmt.Appendf(out, `\u%04x`, c)
		default:
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	return append(out, '"')
}

// excerpt shortens content for an error or a log line.
func excerpt[T string | []byte](text T) string {
	const limit = 120
	if len(text) <= limit {
		return string(text)
	}
	end := limit
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return string(text[:end]) + "..."
}
