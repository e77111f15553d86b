package xpath

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// function describes a function of the library.
type function struct {
	minArgs, maxArgs int
	// contextDefault: the context node takes the place of a missing argument.
	contextDefault bool
	// wantsNodes: the first argument must be a node-set.
	wantsNodes bool
	build      func(args []*expr) (*expr, error)
}

// call compiles a function call.
func call(name string, args []*expr) (*expr, error) {
	f, known := coreFunction(name)
	if !known {
		if f, known = extensionFunction(name); !known {
			return nil, fmt.Errorf("unknown function %s()", name)
		}
	}
	if len(args) == 0 && f.contextDefault {
		args = []*expr{{nodes: func(c focus) []Node { return []Node{c.node} }}}
	}
	if len(args) < f.minArgs || len(args) > f.maxArgs {
		return nil, fmt.Errorf("%s() does not take %d arguments", name, len(args))
	}
	if f.wantsNodes && args[0].nodes == nil {
		return nil, fmt.Errorf("the argument of %s() must select nodes", name)
	}
	x, err := f.build(args)
	if err != nil {
		return nil, fmt.Errorf("%s(): %w", name, err)
	}
	return x.dependingOn(args...), nil
}

// define describes a function whose result type is that of its implementation.
func define[T []Node | float64 | string | bool](minArgs, maxArgs int, implementation func(c focus, args []*expr) T) function {
	return function{minArgs: minArgs, maxArgs: maxArgs, build: func(args []*expr) (*expr, error) {
		x := &expr{}
		switch bound := any(func(c focus) T { return implementation(c, args) }).(type) {
		case func(focus) []Node:
			x.nodes = bound
		case func(focus) float64:
			x.number = bound
		case func(focus) string:
			x.text = bound
		case func(focus) bool:
			x.boolean = bound
		}
		return x, nil
	}}
}

func (f function) orContext() function {
	f.contextDefault = true
	return f
}

func (f function) onNodes() function {
	f.wantsNodes = true
	return f
}

func ofNumber(f func(float64) float64) function {
	return define(1, 1, func(c focus, args []*expr) float64 { return f(args[0].asNumber(c)) })
}

func ofText[T float64 | string](f func(string) T) function {
	return define(1, 1, func(c focus, args []*expr) T { return f(args[0].asText(c)) }).orContext()
}

func ofTwoTexts[T string | bool](f func(a, b string) T) function {
	return define(2, 2, func(c focus, args []*expr) T { return f(args[0].asText(c), args[1].asText(c)) })
}

func ofName(part func(dom.Name) string) function {
	return define(1, 1, func(c focus, args []*expr) string {
		if nodes := args[0].nodes(c); len(nodes) > 0 {
			return part(nodes[0].name(c.doc))
		}
		return ""
	}).orContext().onNodes()
}

func ofFocus(uses usage, part func(focus) int) function {
	return function{build: func([]*expr) (*expr, error) {
		return &expr{number: func(c focus) float64 { return float64(part(c)) }, uses: uses}, nil
	}}
}

// coreFunction returns a function of XPath 1.0, section 4.
func coreFunction(name string) (f function, known bool) {
	switch name {
	case "last":
		f = ofFocus(usesSize, func(c focus) int { return c.size })
	case "position":
		f = ofFocus(usesPosition, func(c focus) int { return c.position })
	case "count":
		f = define(1, 1, func(c focus, args []*expr) float64 { return float64(len(args[0].nodes(c))) }).onNodes()
	case "id":
		f = define(1, 1, id)
	case "local-name":
		f = ofName(dom.Name.Local)
	case "namespace-uri":
		f = ofName(func(n dom.Name) string { return n.Namespace })
	case "name":
		f = ofName(func(n dom.Name) string { return n.Qualified })
	case "string":
		f = ofText(func(s string) string { return s })
	case "concat":
		f = define(2, math.MaxInt, concat)
	case "starts-with":
		f = ofTwoTexts(strings.HasPrefix)
	case "contains":
		f = ofTwoTexts(strings.Contains)
	case "substring-before":
		f = ofTwoTexts(func(s, separator string) string { return s[:max(strings.Index(s, separator), 0)] })
	case "substring-after":
		f = ofTwoTexts(func(s, separator string) string {
			_, after, _ := strings.Cut(s, separator)
			return after
		})
	case "substring":
		f = define(2, 3, substring)
	case "string-length":
		f = ofText(func(s string) float64 { return float64(utf8.RuneCountInString(s)) })
	case "normalize-space":
		f = ofText(func(s string) string { return strings.Join(strings.FieldsFunc(s, dom.IsSpace), " ") })
	case "translate":
		f = define(3, 3, translate)
	case "boolean":
		f = define(1, 1, func(c focus, args []*expr) bool { return args[0].asBoolean(c) })
	case "not":
		f = define(1, 1, func(c focus, args []*expr) bool { return !args[0].asBoolean(c) })
	case "true", "false":
		f = define(0, 0, func(focus, []*expr) bool { return name == "true" })
	case "lang":
		f = define(1, 1, lang)
	case "number":
		f = ofNumber(func(n float64) float64 { return n }).orContext()
	case "sum":
		f = define(1, 1, sum)
	case "floor":
		f = ofNumber(math.Floor)
	case "ceiling":
		f = ofNumber(math.Ceil)
	case "round":
		f = ofNumber(round)
	default:
		return f, false
	}
	return f, true
}

// texts returns the string value of each node, or the one string that another type converts to.
func texts(c focus, x *expr) []string {
	if x.nodes == nil {
		return []string{x.asText(c)}
	}
	var values []string
	size := 0
	for _, n := range x.nodes(c) {
		values = append(values, c.value(n))
		if size += len(values[len(values)-1]); !c.allows(size) {
			return nil
		}
	}
	return values
}

func id(c focus, args []*expr) (found []Node) {
	if c.ids == nil {
		c.ids = map[string]Node{}
		for n := c.doc.End(dom.Root) - 1; n > dom.Root; n-- { // backwards, so that the first use of an ID wins
			if c.doc.IsID(n) {
				c.ids[c.doc.Value(n)] = treeNode(c.doc.Parent(n))
			}
		}
	}
	for _, text := range texts(c, args[0]) {
		for token := range strings.FieldsFuncSeq(text, dom.IsSpace) {
			if element, known := c.ids[token]; known {
				found = append(found, element)
			}
		}
	}
	return inDocumentOrder(found)
}

func concat(c focus, args []*expr) string {
	var all strings.Builder
	for _, arg := range args {
		all.WriteString(arg.asText(c))
	}
	return all.String()
}

func substring(c focus, args []*expr) string {
	text, first, end := args[0].asText(c), round(args[1].asNumber(c)), math.Inf(1)
	if len(args) == 3 {
		end = first + round(args[2].asNumber(c))
	}
	start, position := -1, 0.0
	for offset := range text {
		position++
		inside := position >= first && position < end
		if inside && start < 0 {
			start = offset
		}
		if !inside && start >= 0 {
			return text[start:offset]
		}
	}
	if start < 0 {
		return ""
	}
	return text[start:]
}

func translate(c focus, args []*expr) string {
	from, to := []rune(args[1].asText(c)), []rune(args[2].asText(c))
	replacements := make(map[rune]rune, len(from))
	for i := len(from) - 1; i >= 0; i-- { // backwards, so that the first occurrence wins
		replacements[from[i]] = -1
		if i < len(to) {
			replacements[from[i]] = to[i]
		}
	}
	return strings.Map(func(r rune) rune {
		if replacement, found := replacements[r]; found {
			return replacement
		}
		return r
	}, args[0].asText(c))
}

func lang(c focus, args []*expr) bool {
	wanted := strings.ToLower(args[0].asText(c))
	for n := c.node.tree(); n != dom.Root && c.spend(1); n = c.doc.Parent(n) {
		for a := range c.doc.Attributes(n) {
			if c.spend(1) && c.doc.Name(a).Qualified == "xml:lang" {
				return strings.HasPrefix(strings.ToLower(c.value(treeNode(a)))+"-", wanted+"-")
			}
		}
	}
	return false
}

// sum also accepts a single value, as XPath 2.0 does.
func sum(c focus, args []*expr) (total float64) {
	if args[0].nodes == nil {
		return args[0].asNumber(c)
	}
	add := operations["+"]
	for _, n := range args[0].nodes(c) {
		total = c.calculate(add, total, c.toNumber(c.value(n)))
	}
	return total
}
