package xml

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"

	"github.com/antchfx/xmlquery"
	"github.com/antchfx/xpath"

	"github.com/understudy-ha/understudy/bootstrap/components/charset"
)

// plainXML is a document as UTF-8, whatever it was saved in: it says so itself.
func plainXML(content []byte) ([]byte, error) {
	decoder, err := charset.NewDecoder(charset.Auto, "")
	if err != nil {
		return nil, err
	}
	text, _, err := decoder.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("the text cannot be read: %s, and it names no encoding", cmp.Or(charset.Describe(content), "it is no text"))
	}
	return text, nil
}

// openXML reads a document for XPath.
func openXML(content []byte) (*xmlquery.Node, error) {
	text, err := plainXML(content)
	if err != nil {
		return nil, err
	}
	if err := checkDepth(text); err != nil {
		return nil, err
	}
	document, err := xmlquery.Parse(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	for child := document.FirstChild; child != nil; child = child.NextSibling {
		if child.Type == xmlquery.ElementNode {
			return document, nil
		}
	}
	return nil, errors.New("there is no element: it is no XML")
}

// checkDepth refuses documents that would use up the stack.
func checkDepth(text []byte) error {
	if bytes.Count(text, []byte("<")) <= deepest {
		return nil
	}
	decoder := xml.NewDecoder(bytes.NewReader(text))
	for depth := 0; ; {
		token, err := decoder.RawToken()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch token.(type) {
		case xml.StartElement:
			if depth++; depth > deepest {
				return tooDeep()
			}
		case xml.EndElement:
			depth--
		}
	}
}

// path is a compiled XPath expression. It is safe for concurrent use.
type path struct{ compiled *xpath.Expr }

func compilePath(expression string, namespaces map[string]string) (p path, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("XPath %s: %v", expression, r)
		}
	}()
	compiled, err := xpath.CompileWithNS(expression, namespaces)
	if err != nil {
		return path{}, fmt.Errorf("XPath %s: %w", expression, err)
	}
	return path{compiled}, nil
}

// values returns what the expression gives: a number, a text or a truth value alone, or the text of each node that it finds.
func (p path) values(content []byte) (values []any, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("XPath %s: %v", p.compiled, r)
		}
	}()
	document, err := openXML(content)
	if err != nil {
		return nil, err
	}
	switch result := p.compiled.Evaluate(xmlquery.CreateXPathNavigator(document)).(type) {
	case *xpath.NodeIterator:
		values = []any{}
		for result.MoveNext() {
			values = append(values, result.Current().Value())
		}
		return values, nil
	default:
		return []any{result}, nil
	}
}

// split returns each element that the expression finds as a document of its own, with the namespaces that it is in.
func (p path) split(content []byte) (documents [][]byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("XPath %s: %v", p.compiled, r)
		}
	}()
	document, err := openXML(content)
	if err != nil {
		return nil, err
	}
	for _, node := range xmlquery.QuerySelectorAll(document, p.compiled) {
		if node.Type != xmlquery.ElementNode {
			return nil, fmt.Errorf("XPath %s finds what is no element, and cannot be a document of its own", p.compiled)
		}
		own := node.Attr
		node.Attr = append(inheritedNamespaces(node), own...)
		text := xml.Header + node.OutputXMLWithOptions(xmlquery.WithOutputSelf(), xmlquery.WithPreserveSpace())
		node.Attr = own
		documents = append(documents, []byte(text))
	}
	return documents, nil
}

// inheritedNamespaces are the declarations of the elements around a node that it does not replace.
func inheritedNamespaces(node *xmlquery.Node) (inherited []xmlquery.Attr) {
	seen := map[xml.Name]bool{}
	for at := node; at != nil; at = at.Parent {
		for _, a := range at.Attr {
			if (a.Name.Space == "xmlns" || a.Name.Space == "" && a.Name.Local == "xmlns") && !seen[a.Name] {
				seen[a.Name] = true
				if at != node {
					inherited = append(inherited, a)
				}
			}
		}
	}
	return inherited
}
