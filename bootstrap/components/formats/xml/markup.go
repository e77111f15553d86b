package xml

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/xpath"
)

// newXPathXML builds xpath_xml, which returns each match as XML. An attribute is returned as its value.
func newXPathXML(args *bloblang.ParsedParams) (bloblang.Method, error) {
	path, err := compileArguments(args)
	if err != nil {
		return nil, err
	}
	return func(value any) (any, error) {
		doc, nodes, err := selectNodes(value, path)
		if err != nil {
			return nil, err
		}
		texts, size := make([]any, len(nodes)), 0
		for i, node := range nodes {
			text := markupOf(doc, node)
			size += len(text)
			if err := budget.CheckSize(int64(size)); err != nil {
				return nil, err
			}
			texts[i] = text
		}
		return texts, nil
	}, nil
}

func markupOf(doc *dom.Document, node xpath.Node) string {
	n, isElement := node.Element(doc)
	switch doc.Kind(n) {
	case dom.Element:
		if isElement {
			return string(doc.Element(n))
		}
	case dom.Text:
		return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#xD;").Replace(strings.Clone(node.Value(doc)))
	case dom.Comment:
		return "<!--" + node.Value(doc) + "-->"
	case dom.ProcessingInstruction:
		return "<?" + doc.Name(n).Qualified + " " + node.Value(doc) + "?>"
	default:
		if n == dom.Root {
			return string(bytes.TrimSpace(doc.WithoutDTD()))
		}
	}
	return strings.Clone(node.Value(doc))
}

func selectNodes(value any, path *xpath.Expression) (*dom.Document, []xpath.Node, error) {
	doc, err := parseValue(value, parseForXPath)
	if err != nil {
		return nil, nil, err
	}
	result, err := path.Evaluate(doc)
	nodes, is := result.([]xpath.Node)
	if err == nil && !is {
		err = fmt.Errorf("XPath %s returns a value, but nodes are required", path)
	}
	return doc, nodes, err
}

// newXMLAppend builds xml_append, which adds documents as the last children of an element.
func newXMLAppend(args *bloblang.ParsedParams) (bloblang.Method, error) {
	path, pathErr := compileArguments(args)
	given, err := args.Get("documents")
	if err := errors.Join(pathErr, err); err != nil {
		return nil, err
	}
	documents, is := given.([]any)
	if !is {
		return nil, errors.New("documents must be a list")
	}
	return func(value any) (any, error) {
		doc, parent, missing, err := findParent(value, path)
		if err != nil {
			return nil, err
		}
		var markup []byte
		for i, document := range documents {
			child, err := parseValue(document, dom.Parse)
			if err != nil {
				return nil, fmt.Errorf("document %d: %w", i+1, err)
			}
			markup = appendRoot(markup, child, hasDefaultNamespace(doc, parent))
		}
		for _, name := range missing {
			markup = fmt.Appendf(nil, "<%s>%s</%s>", name, markup, name)
		}
		return string(doc.Insert(parent, markup)), nil
	}, nil
}

var plainPath = regexp.MustCompile(`^((?:/[A-Za-z_][\w.-]*)+)/([A-Za-z_][\w.-]*)$`)

// findParent returns the first element that a path selects. If a path of plain names selects none, it returns the last element on that
// path, and the names that are missing below it, innermost first.
func findParent(value any, path *xpath.Expression) (doc *dom.Document, parent dom.Node, missing []string, err error) {
	doc, nodes, err := selectNodes(value, path)
	if err != nil {
		return nil, 0, nil, err
	}
	if len(nodes) > 0 {
		if element, is := nodes[0].Element(doc); is {
			return doc, element, nil, nil
		}
	}
	groups := plainPath.FindStringSubmatch(path.String())
	if groups == nil {
		return nil, 0, nil, fmt.Errorf("XPath %s selects no element: %s", path, describe(doc))
	}
	above, err := xpath.Compile(groups[1], map[string]string{"": ""})
	if err != nil {
		return nil, 0, nil, err
	}
	doc, parent, missing, err = findParent(value, above)
	return doc, parent, append([]string{groups[2]}, missing...), err
}

func hasDefaultNamespace(doc *dom.Document, element dom.Node) bool {
	for _, declaration := range doc.Namespaces(element) {
		if doc.Name(declaration).Qualified == "xmlns" && doc.Value(declaration) != "" {
			return true
		}
	}
	return false
}

// appendRoot appends the root element of a document. With undeclare, it does not inherit the default namespace of its new parent.
func appendRoot(out []byte, doc *dom.Document, undeclare bool) []byte {
	for n := range doc.Children(dom.Root) {
		if doc.Kind(n) != dom.Element {
			continue
		}
		markup, afterName := doc.Element(n), len("<")+len(doc.Name(n).Qualified)
		out = append(out, markup[:afterName]...)
		if _, declares := doc.Attribute(n, "xmlns"); undeclare && !declares {
			out = append(out, ` xmlns=""`...)
		}
		out = append(out, markup[afterName:]...)
	}
	return out
}
