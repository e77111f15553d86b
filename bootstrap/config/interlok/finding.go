package interlok

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Finding is a place where the translation fails, or where its result differs from Interlok.
type Finding struct {
	File      string
	Line      int
	Component string
	Text      string
	// Gap means that the meaning cannot be kept. Otherwise the finding is a difference.
	Gap bool
}

func (f Finding) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", f.File, f.Line, f.Component, f.Text)
}

// collect returns the findings of e and below, with a gap for everything that was not read. It does not descend into the elements of skip.
func collect(e *element, skip map[*element]bool) []Finding {
	if e == nil {
		return nil
	}
	if e.closed {
		return e.findings
	}
	for _, name := range slices.Sorted(maps.Keys(e.attributes)) {
		if name != "class" {
			e.gap("the attribute %s is not supported", name)
		}
	}
	if !e.textRead && strings.TrimSpace(e.content) != "" {
		e.gap("the element has text where only elements are expected")
	}
	found := slices.Clone(e.findings)
	for _, c := range e.children {
		switch {
		case skip[c]:
		case c.read:
			found = append(found, collect(c, skip)...)
		default:
			found = append(found, unread(c))
		}
	}
	return found
}

// sorted returns each finding once, in the order of the files.
func sorted(findings []Finding) []Finding {
	slices.SortFunc(findings, func(a, b Finding) int {
		return cmp.Or(strings.Compare(a.File, b.File), a.Line-b.Line, strings.Compare(a.String(), b.String()))
	})
	return slices.Compact(findings)
}

// compact returns the first of each text.
func compact(texts []string) (distinct []string) {
	for _, text := range texts {
		if !slices.Contains(distinct, text) {
			distinct = append(distinct, text)
		}
	}
	return distinct
}

func unread(e *element) Finding {
	f := Finding{File: e.file, Line: e.line, Component: e.parent.kind(), Gap: true, Text: fmt.Sprintf("the option <%s> is not supported", e.name)}
	if slices.ContainsFunc(e.parent.children, func(c *element) bool { return c.name == e.name && c.read }) {
		f.Text = fmt.Sprintf("<%s> is set twice", e.name)
	}
	return f
}
