// Package xmljson converts between XML and JSON.
//
// An element is an object, as in Redpanda Connect: attributes have a "-" before their names, and text beside them is "#text". An element
// that has only text is that text. Names keep their prefixes. The forms differ in how they hold child elements.
package xmljson

import "fmt"

// The keys that are not names of elements.
const (
	attributeMark  = "-"
	textKey        = "#text"
	cdataKey       = "#cdata"
	commentKey     = "#comment"
	instructionKey = "#pi"
	// childrenKey has a list of nodes in document order, each an object with one key.
	childrenKey = "#children"
	// beforeKey and afterKey have such lists for the comments and processing instructions around the root element.
	beforeKey = "#before"
	afterKey  = "#after"
)

// Form is a way to represent XML in JSON.
type Form string

const (
	// Simple makes a key of each element name, with a list if it repeats. It refuses content whose meaning that would change.
	Simple Form = "simple"
	// Auto is Simple, except that it groups elements that alternate regularly.
	Auto Form = "auto"
	// Ordered lists all child nodes in document order. Converting it back gives the same canonical XML.
	Ordered Form = "ordered"
	// Lossy is Simple without the refusals: it joins the pieces of mixed content, and groups elements that alternate.
	Lossy Form = "lossy"
)

// Options control ToJSON.
type Options struct {
	Form Form
	// Cast makes numbers and booleans of the texts that keep their value that way.
	Cast bool
	// CastAll extends Cast to every JSON number, such as 1.5E3.
	CastAll bool
	// Lists are the names of elements that are a list even if there is only one.
	Lists []string
}

// Check returns an error for options that cannot work.
func (o Options) Check() error {
	switch {
	case o.Form != Auto && o.Form != Simple && o.Form != Ordered && o.Form != Lossy:
		return fmt.Errorf("form: unknown value %q; use %s, %s, %s or %s", o.Form, Auto, Simple, Ordered, Lossy)
	case o.Form == Ordered && len(o.Lists) > 0:
		return fmt.Errorf("lists has no effect with form: %s, where all children are in a list; remove it", Ordered)
	}
	return nil
}
