// Package expression evaluates the Bloblang expressions in the options of components. The bridge does that before a call. A built-in
// component whose expressions depend on what happens during the call is an Evaluator, and does it itself.
package expression

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Evaluator is a component that may evaluate expressions itself. The bridge finds it by assertion.
type Evaluator interface {
	// Evaluates reports whether it does so with its options.
	Evaluates() bool
	// ReadColumns applies List.ForCSV to its expressions. It is called before Open.
	ReadColumns(rows exact.Rows) error
}

// List is a list of expressions. It is safe for concurrent use.
type List struct {
	// option names the expressions in errors.
	option  string
	sources []string
	// each is "", or yields the elements for which the expressions are evaluated.
	each    string
	mapping *bloblang.Executor
}

// Parse compiles the expressions of an option.
func Parse(option string, sources []string) (*List, error) { return ParseEach(option, "", sources) }

// elementMap begins the mapping of a list with elements. One assignment for each value follows.
const elementMap = "map element {\nroot = {}\n"

// ParseEach compiles expressions in which "this" is an element of the list that each yields. If each is "", it is the content.
func ParseEach(option, each string, sources []string) (*List, error) {
	var fields strings.Builder
	var invalid []string
	for i, source := range sources {
		if err := Check(source); err != nil {
			invalid = append(invalid, fmt.Sprintf("value %d, %v", i+1, err))
		}
		fmt.Fprintf(&fields, "root.v%d = %s\n", i, source)
	}
	if len(invalid) > 0 {
		return nil, errors.New(strings.Join(invalid, "\n"))
	}
	text := fields.String()
	if each != "" {
		text = elementMap + text + "}\nroot = {}\nroot.list = " + each + "\n" +
			`root.rows = if root.list.type() == "array" { root.list.map_each(this.apply("element")) }`
	} else if text == "" {
		text = "root = {}"
	}
	mapping, err := exact.Parse(text)
	return &List{option: option, sources: sources, each: each, mapping: mapping}, err
}

// Check returns an error unless a text is an expression.
func Check(source string) error {
	if _, err := bloblang.Parse("root.v = " + source); err != nil {
		text, _, _ := strings.Cut(err.Error(), "\n")
		return fmt.Errorf("%q: want an expression of Bloblang, such as this.id or meta(\"message-id\"): %s", source, text)
	}
	return nil
}

// firstName captures the name with which a path begins.
var firstName = regexp.MustCompile(`^([A-Za-z_]\w*)(?:\.|$)`)

// ForCSV returns a list in which exact.ForCSV applies to the expressions whose "this" is the content.
func (l *List) ForCSV(rows exact.Rows) (*List, error) {
	convert := func(source string) string {
		if name := firstName.FindStringSubmatch(source); name != nil && !slices.Contains([]string{"this", "root", "null", "true", "false"}, name[1]) {
			source = "this." + source
		}
		return exact.ForCSV(source, rows)
	}
	if l.each != "" {
		return ParseEach(l.option, convert(l.each), l.sources)
	}
	sources := make([]string, len(l.sources))
	for i, source := range l.sources {
		sources[i] = convert(source)
	}
	return Parse(l.option, sources)
}

// Values returns the values of a list from Parse. A missing value is nil.
func (l *List) Values(m *service.Message) ([]any, error) {
	result, err := l.query(m)
	if err != nil {
		return nil, err
	}
	return l.valuesIn(result)
}

// ErrNoList means that the expression for the elements has yielded something else.
var ErrNoList = errors.New("not a list")

// Rows returns the values for each element, or one row for a list without elements. Its errors are content failures.
func (l *List) Rows(s Subject) ([][]any, error) {
	if l.each == "" {
		values, err := l.Values(s.message)
		return [][]any{values}, component.Content(err)
	}
	result, err := l.query(s.message)
	if err != nil {
		return nil, component.Content(err)
	}
	elements, isList := result["rows"].([]any)
	if !isList {
		return nil, component.Content(fmt.Errorf("for-each: %s is %s, and %w", l.each, kindOf(result["list"]), ErrNoList))
	}
	rows := make([][]any, len(elements))
	for i, element := range elements {
		fields, _ := element.(map[string]any) // the map makes an object
		if rows[i], err = l.valuesIn(fields); err != nil {
			return nil, component.Content(fmt.Errorf("element %d: %w", i+1, err))
		}
	}
	return rows, nil
}

func kindOf(value any) string {
	switch value.(type) {
	case nil:
		return "null or missing"
	case map[string]any:
		return "an object"
	}
	return "a single value"
}

func (l *List) query(m *service.Message) (object map[string]any, _ error) {
	result, err := message.Query(m, l.mapping)
	if err != nil {
		return nil, l.locate(err)
	}
	if result != nil {
		if root, err := result.AsStructured(); err == nil {
			object, _ = root.(map[string]any)
		}
	}
	return object, nil
}

// failureInEach captures the index of the element and the line of its value, if the list itself has not failed, and the reason.
var failureInEach = regexp.MustCompile(`(?s)^failed assignment \(line \d+\): (?:.*?failed to process element (\d+): .*?failed assignment \(line (\d+)\): )?(.*)`)

// locate says which expression has failed. With elements, the lines in the error are those of the mapping that ParseEach has made.
func (l *List) locate(err error) error {
	found := failureInEach.FindStringSubmatch(err.Error())
	if l.each == "" || found == nil {
		return fmt.Errorf("%s: %w", l.option, err)
	}
	element, _ := strconv.Atoi(found[1])
	line, _ := strconv.Atoi(found[2]) // 0 without an element
	line -= strings.Count(elementMap, "\n")
	for i := 0; line > 0 && i < len(l.sources); i++ {
		if line -= 1 + strings.Count(l.sources[i], "\n"); line <= 0 {
			return fmt.Errorf("element %d: value %d: %s", element+1, i+1, found[3])
		}
	}
	return fmt.Errorf("for-each: %s", found[3])
}

func (l *List) valuesIn(fields map[string]any) (values []any, err error) {
	values = make([]any, len(l.sources))
	for i := range values {
		if values[i], err = publicValue(fields["v"+strconv.Itoa(i)]); err != nil {
			return nil, fmt.Errorf("value %d: %w", i+1, err)
		}
	}
	return values, nil
}

// publicValue converts a value of Bloblang to a type that component.Message allows. A list or an object must be valid as JSON.
func publicValue(value any) (any, error) {
	switch value := value.(type) {
	case json.Number, time.Time:
		return value, nil
	case []any, map[string]any:
		return value, message.CheckValue(value)
	case fmt.Stringer:
		return value.String(), nil
	}
	return value, nil
}

// Subject is a part as expressions see it. It is valid during the call that has the part, and for one goroutine at a time.
type Subject struct{ message *service.Message }

// SubjectOf returns the subject for a part of the call with this context. The component.Host provides it by a method Source.
func SubjectOf(ctx context.Context, part *component.Message) (Subject, error) {
	host, can := component.HostFrom(ctx).(interface {
		Source(*component.Message) (*service.Message, error)
	})
	if !can {
		return Subject{}, errors.New("only a component that is compiled into the node can evaluate expressions")
	}
	m, err := host.Source(part)
	return Subject{m}, err
}

// With returns a subject that also has a metadata value. The part does not get it.
func (s Subject) With(name string, value any) Subject {
	m := s.message.Copy()
	m.MetaSetMut(name, value)
	return Subject{m}
}

// Describe writes values so that their types show: 7, "7", null.
func Describe(values []any) string {
	texts := make([]string, len(values))
	for i, value := range values {
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		if raw, is := value.([]byte); is {
			fmt.Fprintf(&text, "bytes %q", raw)
		} else if encoder.Encode(value) != nil { // NaN
			fmt.Fprint(&text, value)
		}
		texts[i] = strings.TrimSpace(text.String())
	}
	return strings.Join(texts, ", ")
}
