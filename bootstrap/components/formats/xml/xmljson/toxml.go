package xmljson

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// CheckIndent returns an error if indenting with a text would add content.
func CheckIndent(indent string) error {
	if strings.TrimFunc(indent, dom.IsSpace) != "" {
		return fmt.Errorf("indent: %q is not white space; use spaces or a tab", indent)
	}
	return nil
}

// ToXML writes a value in any of the forms as a document. The value comes from ParseJSON or from a mapping.
func ToXML(value any, indent string) ([]byte, error) {
	members, _ := asObject(value)
	var root, before, after object
	for _, m := range members {
		switch m.key {
		case beforeKey:
			before = append(before, m)
		case afterKey:
			after = append(after, m)
		default:
			root = append(root, m)
		}
	}
	if len(root) != 1 {
		return nil, errors.New("the value must be an object with one key, the name of the root element")
	}
	if list, is := root[0].value.([]any); is && len(list) != 1 {
		return nil, fmt.Errorf("%.80s is a list, but a document has one root element", root[0].key)
	}
	w := &writer{out: []byte(dom.Declaration)}
	if err := w.outsideRoot(before); err != nil {
		return nil, err
	}
	if err := w.elements(root[0], place{indent: indent}); err != nil {
		return nil, err
	}
	if err := w.outsideRoot(after); err != nil {
		return nil, err
	}
	return w.out, nil
}

type writer struct{ out []byte }

// place describes where a node is written.
type place struct {
	depth int
	// indent is empty where added white space would change the text.
	indent string
	// listed is set for the items of childrenKey.
	listed bool
}

func (w *writer) write(texts ...string) {
	for _, text := range texts {
		w.out = append(w.out, text...)
	}
}

func (w *writer) breakLine(at place) {
	if at.indent != "" {
		w.write("\n", strings.Repeat(at.indent, at.depth))
	}
}

func (w *writer) outsideRoot(lists object) error {
	for _, list := range lists {
		nodes, err := listedNodes(list)
		if err != nil {
			return err
		}
		for _, node := range nodes {
			if node.key != commentKey && node.key != instructionKey {
				return fmt.Errorf("%s can hold only %s and %s, not %.80s", list.key, commentKey, instructionKey, node.key)
			}
			if err := w.node(node, place{}); err != nil {
				return err
			}
		}
	}
	return nil
}

// listedNodes returns the items of a list of nodes.
func listedNodes(list member) (object, error) {
	items, valid := list.value.([]any)
	nodes := make(object, 0, len(items))
	for _, item := range items {
		members, _ := asObject(item)
		valid = valid && len(members) == 1
		nodes = append(nodes, members...)
	}
	if !valid {
		return nil, fmt.Errorf("%s must be a list of objects with one key each", list.key)
	}
	return nodes, nil
}

// elements writes one element, or one for each item of a list.
func (w *writer) elements(m member, at place) error {
	if !dom.IsQName(m.key) {
		return fmt.Errorf("%.80q cannot be the name of an element", m.key)
	}
	if at.depth >= dom.MaxDepth {
		return fmt.Errorf("elements are nested more than %d deep", dom.MaxDepth)
	}
	list, is := m.value.([]any)
	if !is {
		list = []any{m.value}
	}
	for _, value := range list {
		if at.depth > 0 {
			w.breakLine(at)
		}
		if err := w.element(m.key, value, at); err != nil {
			return err
		}
		if err := budget.CheckSize(int64(len(w.out))); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) element(name string, value any, at place) error {
	members, isObject := asObject(value)
	if !isObject {
		text, err := scalar(value)
		switch {
		case err != nil:
			return fmt.Errorf("element %.80s: %w", name, err)
		case text == "":
			w.write("<", name, "/>")
		default:
			w.write("<", name, ">")
			w.out = dom.AppendEscaped(w.out, text)
			w.write("</", name, ">")
		}
		return nil
	}
	w.write("<", name)
	if err := w.attributes(members); err != nil {
		return fmt.Errorf("element %.80s: %w", name, err)
	}
	w.write(">")
	if at.indent != "" && spaceMatters(members) {
		at.indent = ""
	}
	start := len(w.out)
	if err := w.content(name, members, place{depth: at.depth + 1, indent: at.indent}); err != nil {
		return err
	}
	if len(w.out) > start {
		w.breakLine(at)
	}
	w.write("</", name, ">")
	return nil
}

func (w *writer) attributes(members object) error {
	seen := map[string]bool{}
	for _, m := range members {
		name, is := strings.CutPrefix(m.key, attributeMark)
		switch {
		case !is:
			continue
		case !dom.IsQName(name):
			return fmt.Errorf("%.80q cannot be the name of an attribute", name)
		case seen[name]:
			return fmt.Errorf("the attribute %.80s occurs twice", name)
		}
		seen[name] = true
		text, err := scalar(m.value)
		if err != nil {
			return fmt.Errorf("attribute %.80s: %w", name, err)
		}
		w.write(" ", name, `="`)
		w.out = append(dom.AppendEscaped(w.out, text), '"')
	}
	return nil
}

// spaceMatters reports whether indentation inside an element would change its content.
func spaceMatters(members object) bool {
	var hasElements bool
	for _, m := range members {
		nodes := object{m}
		if m.key == childrenKey {
			nodes, _ = listedNodes(m) // writing the list reports the error
		}
		if slices.ContainsFunc(nodes, func(n member) bool { return (n.key == textKey || n.key == cdataKey) && n.value != nil && n.value != "" }) ||
			m.key == attributeMark+"xml:space" && m.value == "preserve" {
			return true
		}
		hasElements = hasElements || slices.ContainsFunc(nodes, func(n member) bool { return dom.IsQName(n.key) })
	}
	return !hasElements
}

// content writes what is between the tags of an element.
func (w *writer) content(name string, members object, at place) error {
	for _, m := range members {
		var err error
		switch {
		case strings.HasPrefix(m.key, attributeMark) && !at.listed:
		case m.key == childrenKey && !at.listed:
			nodes, err := listedNodes(m)
			if err != nil {
				return fmt.Errorf("element %.80s: %w", name, err)
			}
			if err := w.content(name, nodes, place{depth: at.depth, indent: at.indent, listed: true}); err != nil {
				return err
			}
		case m.key == textKey, m.key == cdataKey, m.key == commentKey, m.key == instructionKey:
			if err = w.node(m, at); err != nil {
				err = fmt.Errorf("element %.80s: %w", name, err)
			}
		default:
			err = w.elements(m, at)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// node writes text, a comment or a processing instruction.
func (w *writer) node(m member, at place) error {
	text, err := scalar(m.value)
	if err != nil {
		return fmt.Errorf("%s: %w", m.key, err)
	}
	switch m.key {
	case textKey:
		if at.listed && strings.Trim(text, " \t\n") == "" {
			w.write(text) // the indentation of the ordered form stays readable
		} else {
			w.out = dom.AppendEscaped(w.out, text)
		}
	case cdataKey:
		// A CDATA section cannot hold its own end, nor a carriage return.
		text = strings.ReplaceAll(strings.ReplaceAll(text, "]]>", "]]]]><![CDATA[>"), "\r", "]]>&#xD;<![CDATA[")
		w.write("<![CDATA[", text, "]]>")
	case commentKey:
		if strings.Contains(text+"-", "--") || strings.Contains(text, "\r") {
			return errors.New(`a comment cannot contain "--" or a carriage return, or end with "-"`)
		}
		w.breakLine(at)
		w.write("<!--", text, "-->")
	default:
		target, _, _ := strings.Cut(text, " ")
		if !dom.IsQName(target) || strings.EqualFold(target, "xml") || strings.Contains(text, "?>") || strings.Contains(text, "\r") {
			return errors.New(`a processing instruction must start with a name other than xml, and cannot contain "?>" or a carriage return`)
		}
		w.breakLine(at)
		w.write("<?", text, "?>")
	}
	return nil
}

// scalar returns a value as text that XML can hold.
func scalar(value any) (string, error) {
	var text string
	switch value := value.(type) {
	case nil:
	case string:
		text = value
	case []byte:
		text = string(value)
	case float64:
		if math.IsNaN(value) || math.IsInf(value, 0) {
			return "", fmt.Errorf("%v is not a finite number", value)
		}
		text = strconv.FormatFloat(value, 'f', -1, 64)
	case time.Time:
		text = value.Format(time.RFC3339Nano)
	case map[string]any, object, []any:
		return "", errors.New("the value must be a string, a number or a boolean")
	default:
		text = fmt.Sprint(value)
	}
	if !utf8.ValidString(text) {
		return "", errors.New(`the value is not UTF-8; convert it, or use .encode("base64") for binary data`)
	}
	if at := dom.IndexIllegal(text); at >= 0 {
		return "", fmt.Errorf(`XML cannot hold the character %+.1q; remove it, or use .encode("base64")`, text[at:])
	}
	return text, nil
}
