package xml

import (
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/xpath"
)

// The values of the argument matches.
const matchesAny, matchesChecked = "any", "checked"

// checkMatches fails if a result has missed elements because of their prefix or, unless all is set, is one of several values.
func checkMatches(path *xpath.Expression, doc *dom.Document, result any, all bool) error {
	nodes, isNodes := result.([]xpath.Node)
	if !all && len(nodes) > 1 {
		if first := nodes[0].Value(doc); slices.ContainsFunc(nodes[1:], func(n xpath.Node) bool { return n.Value(doc) != first }) {
			return fmt.Errorf("XPath %.200s matches %d nodes with different values; use xpath_all, or (%.200[1]s)[1] for the first", path, len(nodes))
		}
	}
	empty := isNodes && len(nodes) == 0 || result == "" || result == 0.0 || result == false
	if !mayHideElements(doc, empty) {
		return nil
	}
	loose, err := path.IgnoringPrefixes().Evaluate(doc)
	more, _ := loose.([]xpath.Node)
	if err == nil && (len(more) > len(nodes) || !isNodes && fmt.Sprint(loose) != fmt.Sprint(result)) {
		return fmt.Errorf(`XPath %.200s misses elements that have a prefix: %s; set namespaces: {"": "the namespace"}`, path, describe(doc))
	}
	return err
}

// mayHideElements reports whether a document has an element with a prefix that a path may have meant. If the path has found something,
// that is only an element whose namespace also occurs without a prefix.
func mayHideElements(doc *dom.Document, foundNothing bool) bool {
	prefixed := map[string]bool{}
	for n := dom.Root; n < doc.End(dom.Root); n++ {
		if doc.Kind(n) != dom.Element {
			continue
		}
		name := doc.Name(n)
		has := name.Prefix() != ""
		if had, seen := prefixed[name.Namespace]; has && foundNothing || seen && had != has {
			return true
		}
		prefixed[name.Namespace] = has
	}
	return false
}
