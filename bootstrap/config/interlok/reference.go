package interlok

import (
	"fmt"
	"strings"
)

// marker encloses the name of a variable in a text that keeps it as a reference. XML cannot contain this character.
const marker = "\x00"

// reference returns the text that is printed as ${name}.
func reference(name string) string { return marker + name + marker }

// rewrite applies one function to the literal pieces of a text, and the other to the names of its references.
func rewrite(text string, literal, variable func(string) string) string {
	pieces := strings.Split(text, marker)
	for i, piece := range pieces {
		if i%2 == 0 {
			pieces[i] = literal(piece)
		} else {
			pieces[i] = variable(piece)
		}
	}
	return strings.Join(pieces, "")
}

func unchanged(text string) string { return text }

// printable writes the references of a text as ${name}, for messages.
func printable(text string) string {
	return rewrite(text, unchanged, func(name string) string { return "${" + name + "}" })
}

// quote returns a Bloblang string literal. References stay, and their values are escaped when the file is loaded.
func quote(text string) string {
	return `"` + rewrite(text, escape, func(name string) string {
		if strings.Contains(name, "|") {
			return reference(name)
		}
		return reference(name + "|escape")
	}) + `"`
}

func escape(text string) string {
	quoted := fmt.Sprintf("%q", text)
	return quoted[1 : len(quoted)-1]
}

// literal protects a text in a field that allows ${! } interpolations.
func literal(text string) string {
	if !strings.Contains(text, "${!") {
		return text
	}
	return interpolate(strings.ReplaceAll(quote(text), "}", `\x7d`))
}

// interpolate returns the value of a field that evaluates a Bloblang expression for each message.
func interpolate(expression string) string { return "${! " + expression + " }" }
