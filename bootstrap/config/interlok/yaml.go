package interlok

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopkg.in/yaml.v3"
)

// object is a YAML mapping that keeps the order of its keys. A value is a string (possibly with references), bool, int, time.Duration,
// *object, step, or a slice of strings, objects, steps or any of these.
type object struct {
	keys    []string
	values  []any
	comment string
	// line is where adapter.xml has this object, or 0.
	line int
}

// at makes errors in the object name the line of an element, or of the include that it came from.
func (o *object) at(e *element) *object {
	if e != nil {
		o.line = e.line
	}
	for ; e != nil; e = e.parent {
		if e.includedAt != nil {
			o.line = e.includedAt.line
		}
	}
	return o
}

// get returns the value of a key, or nil.
func (o *object) get(key string) any {
	if i := slices.Index(o.keys, key); i >= 0 {
		return o.values[i]
	}
	return nil
}

func (o *object) remove(key string) {
	if i := slices.Index(o.keys, key); i >= 0 {
		o.keys, o.values = slices.Delete(o.keys, i, i+1), slices.Delete(o.values, i, i+1)
	}
}

// fields returns an object with these keys and values, which alternate.
func fields(pairs ...any) *object {
	o := &object{}
	for i := 0; i+1 < len(pairs); i += 2 {
		o.set(fmt.Sprint(pairs[i]), pairs[i+1])
	}
	return o
}

// set adds or replaces a key.
func (o *object) set(key string, value any) *object {
	for i := range o.keys {
		if o.keys[i] == key {
			o.values[i] = value
			return o
		}
	}
	o.keys, o.values = append(o.keys, key), append(o.values, value)
	return o
}

// setIf is set for an option that is printed only when it differs from its default.
func (o *object) setIf(condition bool, key string, value any) *object {
	if condition {
		o.set(key, value)
	}
	return o
}

// step is one service of a workflow, or one processor inside another.
type step struct {
	// id is the unique-id in Interlok. It becomes the id of a workflow's service.
	id string
	// name is what profiles call the step, if that is not its id; see nameSteps.
	name    string
	comment string
	// kind is the component, such as "mapping", and config its settings.
	kind   string
	config any
}

// nameComment returns the comment that names a step for profiles, metrics and traces.
func nameComment(name string) string {
	if name == "" {
		return ""
	}
	return "step: " + ids{}.add(name)
}

// mapping returns a step that runs these lines of Bloblang. Unless they assign root, the content stays byte for byte.
func mapping(lines ...string) step {
	return step{kind: "mapping", config: strings.Join(lines, "\n")}
}

// render prints a document.
func render(root *object) ([]byte, error) { return encode(node(root)) }

func encode(root *yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(root); err != nil {
		return nil, fmt.Errorf("printing the translation: %w", err)
	}
	return out.Bytes(), encoder.Close()
}

func node(value any) *yaml.Node {
	switch v := value.(type) {
	case *object:
		n := &yaml.Node{Kind: yaml.MappingNode}
		if v == nil {
			return n
		}
		n.HeadComment, n.Line = v.comment, v.line
		for i, key := range v.keys {
			n.Content = append(n.Content, node(key), node(v.values[i]))
		}
		return n
	case *yaml.Node:
		return v
	case step:
		o := fields(v.kind, v.config)
		o.comment = joinLines(v.comment, nameComment(cmp.Or(v.name, v.id)))
		return node(o)
	case []step:
		return sequence(v)
	case []*object:
		return sequence(v)
	case []any:
		return sequence(v)
	case []string:
		n := sequence(v)
		if !strings.Contains(strings.Join(v, ""), marker) {
			n.Style = yaml.FlowStyle
		}
		return n
	case string:
		return scalar(v)
	case bool:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.FormatBool(v)}
	case int:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.Itoa(v)}
	case time.Duration:
		return scalar(shortDuration(v))
	case nil:
		return &yaml.Node{Kind: yaml.MappingNode}
	default:
		return scalar(fmt.Sprint(v))
	}
}

func sequence[T any](items []T) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode}
	for _, item := range items {
		n.Content = append(n.Content, node(item))
	}
	return n
}

// looksLikeVariable matches what an adapter file would replace.
var looksLikeVariable = regexp.MustCompile(`\$\{([0-9A-Za-z_.]+(?::[^}]*)?)\}`)

func scalar(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str"}
	n.Value = rewrite(text,
		func(piece string) string { return looksLikeVariable.ReplaceAllString(piece, "$${{$1}}") },
		func(name string) string { return "${" + name + "}" })
	switch {
	case strings.Contains(n.Value, "\n"):
		n.Style = yaml.LiteralStyle
	case strings.HasPrefix(text, marker): // without quotes, the value of the variable would be read as YAML
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// shortDuration prints 1h instead of 1h0m0s.
func shortDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
