package xml

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/xpath"
)

// splitter makes a part of each element that a path selects.
type splitter struct {
	path *xpath.Expression
	// filter drops a message without a match, instead of failing it.
	filter bool
}

func newSplit(parsed *service.ParsedConfig) (processor, error) {
	source, pathErr := parsed.FieldString("path")
	namespaces, namespacesErr := parsed.FieldStringMap("namespaces")
	filter, filterErr := filters(parsed, "if-none")
	if err := errors.Join(pathErr, namespacesErr, filterErr); err != nil {
		return nil, err
	}
	if source == "" {
		return nil, fmt.Errorf("operator %s requires a path, such as /orders/order", operatorSplit)
	}
	path, err := xpath.Compile(source, namespaces)
	if err != nil {
		return nil, err
	}
	if !path.SelectsNodes() {
		return nil, fmt.Errorf("XPath %s returns a value, but %s requires elements", source, operatorSplit)
	}
	return splitter{path, filter}.split, nil
}

func (s splitter) split(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	doc, err := parseMessage(m, parseForXPath)
	if err != nil {
		return nil, err
	}
	result, err := s.path.Evaluate(doc)
	if err != nil {
		return nil, err
	}
	nodes, _ := result.([]xpath.Node)
	if len(nodes) == 0 && !s.filter {
		return nil, fmt.Errorf("the path %s matches no element: %s. Correct path and namespaces, or set if-none: %s to drop such messages",
			s.path, describe(doc), choiceFilter)
	}
	if err := budget.CheckParts(len(nodes)); err != nil {
		return nil, err
	}
	parts := make(service.MessageBatch, len(nodes))
	// Nested matches and inherited namespaces can make the parts far larger than the document.
	size, reserved := int64(0), int64(doc.Size())
	for i, node := range nodes {
		element, is := node.Element(doc)
		if !is {
			return nil, fmt.Errorf("the path %s matches a node that is not an element, and cannot become a document", s.path)
		}
		content := doc.Extract(element)
		size += int64(len(content))
		if err := errors.Join(ctx.Err(), budget.CheckSize(size)); err != nil {
			return nil, err
		}
		if size > reserved {
			if err := budget.Grow(ctx, int64(doc.Size())); err != nil {
				return nil, err
			}
			reserved += int64(doc.Size())
		}
		parts[i] = m.Copy()
		parts[i].SetBytes(content)
	}
	return parts, nil
}

// describe names the root element and the first namespaces of a document.
func describe(doc *dom.Document) string {
	const maxNamespaces = 5
	var root string
	var namespaces, described []string
	for n := dom.Root; n < doc.End(dom.Root) && len(namespaces) < maxNamespaces; n++ {
		if doc.Kind(n) != dom.Element {
			continue
		}
		name := doc.Name(n)
		if root == "" {
			root = name.Qualified
		}
		if name.Namespace != "" && !slices.Contains(namespaces, name.Namespace) {
			namespaces = append(namespaces, name.Namespace)
			described = append(described, fmt.Sprintf("<%.80s> is in the namespace %.200q", name.Qualified, name.Namespace))
		}
	}
	if len(described) == 0 {
		described = []string{"no element is in a namespace"}
	}
	return fmt.Sprintf("the root element is <%.80s>, and %s", root, strings.Join(described, ", "))
}
