package interlok

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// element is an XML element of a configuration. Its methods mark what they return as read; whatever is still unread after the
// translation is reported as a gap. A nil *element stands for an absent one: it has no children, so every option has its default.
type element struct {
	name       string
	attributes map[string]string
	// content is the text, with a marker for each variable that stays a reference; value is the text with their values.
	content, value string
	// sections are the parts of the text as it was written.
	sections []section
	children []*element
	parent   *element
	file     string
	line     int
	// comments are the XML comments before the element and at its end. described means that the adapter file has a place for them.
	comments  []string
	described bool
	// includedAt is the xi:include that this element replaces, or nil.
	includedAt *element

	read, textRead bool
	// closed means that nothing below this element is reported as unread.
	closed   bool
	findings []Finding
}

// section is a run of text, or a CDATA section.
type section struct {
	text  string
	cdata bool
}

// kind returns the name of the component: the class attribute, or else the element's name.
func (e *element) kind() string {
	if e == nil {
		return ""
	}
	if class := e.attributes["class"]; class != "" {
		return alias(class)
	}
	return alias(e.name)
}

// has reports whether the option is present, without reading it.
func (e *element) has(name string) bool {
	return e != nil && slices.ContainsFunc(e.children, func(c *element) bool { return c.name == name })
}

// child returns the first child of that name, or nil. A second one stays unread, and is reported.
func (e *element) child(name string) *element {
	if e == nil {
		return nil
	}
	for _, c := range e.children {
		if c.name == name {
			c.read = true
			return c
		}
	}
	return nil
}

// required is child for an option without a default. Its absence is a gap.
func (e *element) required(name string) *element {
	c := e.child(name)
	if c == nil {
		e.gap("<%s> is missing", name)
	}
	return c
}

// each returns all children of that name.
func (e *element) each(name string) []*element {
	return e.take(func(c *element) bool { return c.name == name })
}

// all returns all children except those with the given names: the items of a list.
func (e *element) all(except ...string) []*element {
	return e.take(func(c *element) bool { return !slices.Contains(except, c.name) })
}

func (e *element) take(wanted func(*element) bool) []*element {
	if e == nil {
		return nil
	}
	var found []*element
	for _, c := range e.children {
		if wanted(c) {
			c.read = true
			found = append(found, c)
		}
	}
	return found
}

// ignore accepts options that have no effect on messages, with everything below them.
func (e *element) ignore(names ...string) {
	for _, c := range e.take(func(c *element) bool { return slices.Contains(names, c.name) }) {
		c.closed = true
	}
}

// close accepts everything below the element.
func (e *element) close() {
	if e != nil {
		e.closed = true
	}
}

// walk visits the element and all below it, without reading them.
func (e *element) walk(visit func(*element)) {
	if e == nil {
		return
	}
	visit(e)
	for _, c := range e.children {
		c.walk(visit)
	}
}

// ownText returns the element's text, with the values of its variables. Like Interlok, it keeps surrounding white space.
func (e *element) ownText() string {
	if e == nil {
		return ""
	}
	e.textRead = true
	if strings.Contains(e.value, marker) {
		e.gap("the value of %s is needed for the translation, but the variable is not defined", printable(e.value))
	}
	return printable(e.value)
}

// ownRef is ownText with variables left as references. The result may be concatenated, quoted and put into the YAML, but not interpreted.
func (e *element) ownRef() string {
	if e == nil {
		return ""
	}
	e.textRead = true
	return e.content
}

// text returns the ownText of an option.
func (e *element) text(name, fallback string) string {
	if c := e.child(name); c != nil {
		return c.ownText()
	}
	return fallback
}

// ref returns the ownRef of an option.
func (e *element) ref(name, fallback string) string {
	if c := e.child(name); c != nil {
		return c.ownRef()
	}
	return fallback
}

// id returns the unique-id of a component, or "".
func (e *element) id() string { return strings.TrimSpace(e.text("unique-id", "")) }

func (e *element) boolean(name string, fallback bool) bool {
	c := e.child(name)
	if c == nil {
		return fallback
	}
	text := c.ownText()
	if !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false") {
		c.gap("%q is neither true nor false", text)
	}
	return strings.EqualFold(text, "true")
}

func (e *element) integer(name string, fallback int) int {
	c := e.child(name)
	if c == nil {
		return fallback
	}
	n, err := strconv.Atoi(strings.TrimSpace(c.ownText()))
	if err != nil {
		c.gap("%q is not an integer", c.ownText())
		return fallback
	}
	return n
}

// duration reads a time interval, which has a unit and a number.
func (e *element) duration(name string, fallback time.Duration) time.Duration {
	c := e.child(name)
	if c == nil {
		return fallback
	}
	units := map[string]time.Duration{
		"NANOSECONDS": time.Nanosecond, "MICROSECONDS": time.Microsecond, "MILLISECONDS": time.Millisecond,
		"SECONDS": time.Second, "MINUTES": time.Minute, "HOURS": time.Hour, "DAYS": 24 * time.Hour,
	}
	unit, known := units[c.text("unit", "SECONDS")]
	n := time.Duration(c.integer("interval", 10))
	if !known || n < 0 {
		c.gap("%d %s is not a valid interval", int64(n), c.text("unit", ""))
		return fallback
	}
	const century = 100 * 365 * 24 * time.Hour // stands for any longer time
	return min(n, century/unit) * unit
}

// only accepts an option if it is absent or has one of these values. Any other value is a gap.
func (e *element) only(name string, values ...string) {
	if c := e.child(name); c != nil && !slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, c.ownText()) }) {
		c.gap("%q is not supported; supported: %s", c.ownText(), strings.Join(values, ", "))
	}
}

// pair is an entry of a key-value list. The value has references, like ownRef.
type pair struct {
	key, value string
	at         *element
}

// pairs reads the key-value-pair children of an option.
func (e *element) pairs(name string) []pair {
	var found []pair
	for _, c := range e.child(name).each("key-value-pair") {
		found = append(found, pair{key: c.required("key").ownText(), value: c.ref("value", ""), at: c})
	}
	return found
}

// distinctPairs is pairs for an option that is a set, in which the first entry for a key counts.
func (e *element) distinctPairs(name string) (found []pair) {
	for _, p := range e.pairs(name) {
		if slices.ContainsFunc(found, func(first pair) bool { return first.key == p.key }) {
			p.at.differs("as in Interlok, only the first value for the key %s counts", p.key)
		} else {
			found = append(found, p)
		}
	}
	return found
}

// gap records that the meaning of this element cannot be kept. The workflows that use it are not translated.
func (e *element) gap(format string, args ...any) { e.note(true, format, args...) }

// unsupported is gap for a whole component, whose options are then not reported one by one.
func (e *element) unsupported(format string, args ...any) {
	if e != nil {
		e.closed = true
		e.gap(format, args...)
	}
}

// differs records a difference from Interlok that the user should know, and that does not stop the translation.
func (e *element) differs(format string, args ...any) { e.note(false, format, args...) }

func (e *element) note(gap bool, format string, args ...any) {
	if e == nil { // required has reported the absence
		return
	}
	f := Finding{File: e.file, Line: e.line, Component: e.kind(), Text: withoutSecrets(printable(fmt.Sprintf(format, args...))), Gap: gap}
	if !slices.Contains(e.findings, f) {
		e.findings = append(e.findings, f)
	}
}

// choose returns the table's entry for the component e. An unknown component is a gap; what says which sort was expected, such as "service".
// For an absent element it returns false and reports nothing.
func choose[T any](e *element, what string, table map[string]T) (T, bool) {
	entry, found := table[e.kind()]
	if !found {
		e.unsupported("this %s is not supported", what)
	}
	e.ignore("unique-id", "comments")
	return entry, found
}

// alias returns the usual name of a component that is written as a Java class: com.adaptris.core.ServiceList is service-list.
func alias(class string) string {
	if !strings.HasPrefix(class, "com.adaptris.") {
		return class
	}
	var name strings.Builder
	switch { // these have the same names as classes that behave differently
	case strings.Contains(class, ".http.apache") && strings.HasSuffix(class, ".HttpRequestService"):
		name.WriteString("apache-")
	case strings.Contains(class, ".aws2."):
		name.WriteString("aws2-")
	}
	for i, r := range class[strings.LastIndex(class, ".")+1:] {
		if i > 0 && r >= 'A' && r <= 'Z' {
			name.WriteByte('-')
		}
		name.WriteRune(r)
	}
	return strings.ToLower(name.String())
}
