package dom

import "strings"

// DeclaredPrefix returns the prefix that an attribute such as xmlns:p declares, "" for xmlns. is is false for other attributes.
func DeclaredPrefix(attribute string) (prefix string, is bool) {
	if attribute == "xmlns" {
		return "", true
	}
	return strings.CutPrefix(attribute, "xmlns:")
}

// nameTable stores each name once, and tracks the namespace bindings while a document is parsed. Index 0 is the empty name in names, and
// no namespace in namespaces.
type nameTable struct {
	names     []Name
	nameIndex map[nameKey]int32
	// lastUse has for each name the last element that had it as an attribute.
	lastUse []Node

	namespaces     []string
	namespaceIndex map[string]int32
	bindings       map[string]int32
	// replaced has the bindings that open elements have overridden.
	replaced []binding
}

type nameKey struct {
	qualified string
	namespace int32
}

type binding struct {
	prefix    string
	namespace int32
}

func newNameTable() *nameTable {
	return &nameTable{
		names: []Name{{}}, nameIndex: map[nameKey]int32{}, lastUse: []Node{Root},
		namespaces: []string{"", XMLNamespace}, namespaceIndex: map[string]int32{"": 0, XMLNamespace: 1}, bindings: map[string]int32{"xml": 1},
	}
}

func (t *nameTable) intern(qualified string, namespace int32) int32 {
	key := nameKey{qualified, namespace}
	index, known := t.nameIndex[key]
	if !known {
		index = int32(len(t.names))
		t.nameIndex[key] = index
		t.names = append(t.names, Name{qualified, t.namespaces[namespace]})
		t.lastUse = append(t.lastUse, Root)
	}
	return index
}

// element resolves the name of an element. bound is false if its prefix is not declared.
func (t *nameTable) element(qualified string) (index int32, bound bool) {
	prefix := Name{Qualified: qualified}.Prefix()
	namespace := t.bindings[prefix]
	return t.intern(qualified, namespace), prefix == "" || namespace != 0
}

// attribute resolves the name of an attribute, to which the default namespace does not apply.
func (t *nameTable) attribute(qualified string) int32 {
	if prefix := (Name{Qualified: qualified}).Prefix(); prefix != "" {
		return t.intern(qualified, t.bindings[prefix])
	}
	return t.intern(qualified, 0)
}

// claim records that an element has an attribute, and reports whether that is new.
func (t *nameTable) claim(name int32, element Node) bool {
	fresh := t.lastUse[name] != element
	t.lastUse[name] = element
	return fresh
}

func (t *nameTable) bind(prefix, namespace string) {
	index, known := t.namespaceIndex[namespace]
	if !known {
		index = int32(len(t.namespaces))
		t.namespaceIndex[namespace] = index
		t.namespaces = append(t.namespaces, namespace)
	}
	t.replaced = append(t.replaced, binding{prefix, t.bindings[prefix]})
	t.bindings[prefix] = index
}

// scope returns a state of the bindings for restore.
func (t *nameTable) scope() int { return len(t.replaced) }

func (t *nameTable) restore(scope int) {
	for i := len(t.replaced) - 1; i >= scope; i-- {
		t.bindings[t.replaced[i].prefix] = t.replaced[i].namespace
	}
	t.replaced = t.replaced[:scope]
}
