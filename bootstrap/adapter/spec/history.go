package spec

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"gopkg.in/yaml.v3"
)

// History says what the history keeps of a workflow's messages.
type History uint8

// The words of history.
const (
	// HistoryEvents is the default.
	HistoryEvents History = iota
	// HistoryPayloads also keeps each message as it was received.
	HistoryPayloads
	// HistoryOff keeps nothing.
	HistoryOff
	// HistorySteps is HistoryPayloads with the content after each step, and the replies of receivers.
	HistorySteps
)

// KeepsPayloads reports whether each message is kept as it was received.
func (h History) KeepsPayloads() bool { return h == HistoryPayloads || h == HistorySteps }

// maxTrackedKeys is how many business keys a workflow may have.
const maxTrackedKeys = 16

// isKeyName reports whether a text has 1 to 64 letters, digits, dots, - and _, and begins with neither a dot nor a -.
func isKeyName(name string) bool {
	other := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsNumber(c) && !strings.ContainsRune("_.-", c)
	}
	return name != "" && name[0] != '.' && name[0] != '-' && utf8.RuneCountInString(name) <= 64 && !strings.ContainsFunc(name, other)
}

// history reads the settings history and track of a workflow whose consumer has been read.
func (r *reader) history(w *WorkflowConfig, v values, path string) {
	w.History = History(r.choice(v, path, "history", "events", "payloads", "off", "steps"))
	n, set := v["track"]
	switch path += ".track"; {
	case !set:
		return
	case w.History == HistoryOff:
		r.fault(n, path, "has no effect with history: off; remove one of them")
		return
	case n.Kind != yaml.MappingNode || len(n.Content) == 0 || len(n.Content) > 2*maxTrackedKeys:
		r.fault(n, path, "%s is not allowed; want 1 to %d business keys, each with an expression, such as {order: this.order.id}", show(n), maxTrackedKeys)
		return
	}
	track := *n
	track.Content = nil
	for i := 0; i+1 < len(n.Content); i += 2 {
		name := n.Content[i]
		if name.Kind != yaml.ScalarNode || !isKeyName(name.Value) {
			r.fault(name, path, "%s is not allowed as the name of a key; want at most 64 letters, digits, dots, - and _", show(name))
			continue
		}
		if expression := r.expression(values{name.Value: r.setting(n.Content[i+1], path+"."+name.Value)}, path, name.Value); expression != nil {
			track.Content = append(track.Content, name, expression)
		}
	}
	w.Consumer.Track = &track
}
