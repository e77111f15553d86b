package dom

import (
	"fmt"
	"regexp"
	"strings"
)

// defaultsAllowance is how many bytes attribute defaults may add beyond the size of the document itself.
const defaultsAllowance = 1 << 20

// dtd holds the part of a document type declaration that changes the content: the attribute lists of the internal subset (XML 1.0,
// section 5.1). External subsets are never loaded.
type dtd struct {
	// lists are the attribute declarations, by element name.
	lists map[string]*attributeList
	// internalEntities are the parameter entities whose replacement text is in the document.
	internalEntities map[string]bool
	// added counts the bytes that defaults have added.
	added int
	// identifiers has the declarations of ID and IDREF attributes and of unparsed entities, on one line.
	identifiers []byte
}

// unparsedEntity matches the rest of the declaration of an entity that no parser loads.
var unparsedEntity = regexp.MustCompile(`^[\pL_][\pL\d_.-]*\s+(?:SYSTEM|PUBLIC\s+(?:"[^"]*"|'[^']*'))\s+(?:"[^"#]*"|'[^'#]*')\s+NDATA\s+[\pL_][\pL\d_.-]*\s*$`)

type attributeList struct {
	types    map[string]flags
	defaults []attribute
}

// read reads a document type declaration.
func (d *dtd) read(s *scanner) {
	d.lists, d.internalEntities = map[string]*attributeList{}, map[string]bool{}
	s.expect("<!DOCTYPE")
	s.expectSpace()
	s.name()
	skipTo(s, "[>")
	if s.accept("[") {
		for s.skipSpace(); !s.accept("]") && s.err == nil; s.skipSpace() {
			d.readDeclaration(s)
		}
		s.skipSpace()
	}
	s.expect(">")
}

// skipTo advances to one of the delimiters, outside of quotes.
func skipTo(s *scanner, delimiters string) {
	for !s.done() && strings.IndexByte(delimiters, s.text[s.at]) < 0 {
		if s.peek(`"`) || s.peek(`'`) {
			s.literal()
		} else {
			s.at++
		}
	}
}

func (d *dtd) readDeclaration(s *scanner) {
	switch {
	case s.accept("<!--"):
		s.comment()
	case s.accept("<?"):
		s.instruction()
	case s.accept("<!ATTLIST"):
		d.readAttributeList(s)
	case s.accept("%"):
		if name := s.name(); d.internalEntities[name] {
			s.failf("the parameter entity %%%.80s; is not supported: entities that a document declares are not expanded", name)
		}
		s.expect(";")
	case s.accept("<!ENTITY"), s.accept("<!ELEMENT"), s.accept("<!NOTATION"):
		if s.expectSpace(); s.accept("%") {
			s.expectSpace()
			name := s.name()
			if s.expectSpace(); s.peek(`"`) || s.peek(`'`) {
				d.internalEntities[name] = true
			}
		}
		start := s.at
		if skipTo(s, ">"); s.err == nil && unparsedEntity.MatchString(s.text[start:s.at]) {
			d.identifiers = fmt.Appendf(d.identifiers, "<!ENTITY %s>", strings.NewReplacer("\n", " ", "\r", " ").Replace(s.text[start:s.at]))
		}
		s.expect(">")
	default:
		s.unexpected("a declaration of the DTD")
	}
}

func (d *dtd) readAttributeList(s *scanner) {
	s.expectSpace()
	element := s.name()
	list := d.lists[element]
	if list == nil {
		list = &attributeList{types: map[string]flags{}}
		d.lists[element] = list
	}
	for s.skipSpace(); !s.accept(">") && s.err == nil; s.skipSpace() {
		a := attribute{name: s.name()}
		s.expectSpace()
		start := s.at
		declared := readAttributeType(s)
		typeName := s.source(s.since(start))
		s.expectSpace()
		hasDefault := !s.accept("#REQUIRED") && !s.accept("#IMPLIED")
		if hasDefault {
			if s.accept("#FIXED") {
				s.expectSpace()
			}
			a.value, a.flags = s.attributeValue()
			a.flags |= declared | defaulted
		}
		if _, repeated := list.types[a.name]; repeated {
			continue // the first declaration is binding
		}
		list.types[a.name] = declared
		if typeName == "ID" || typeName == "IDREF" || typeName == "IDREFS" {
			d.identifiers = fmt.Appendf(d.identifiers, "<!ATTLIST %s %s %s #IMPLIED>", element, a.name, typeName)
		}
		if hasDefault {
			list.defaults = append(list.defaults, a)
		}
	}
}

func readAttributeType(s *scanner) flags {
	if !s.peek("(") {
		switch s.name() {
		case "CDATA":
			return 0
		case "ID":
			return tokenized | identifier
		case "NOTATION":
		default:
			return tokenized
		}
	}
	s.until(")", "a list of attribute values")
	return tokenized
}

// apply sets the declared types on the attributes of an element, and appends the defaults that it lacks.
func (d *dtd) apply(s *scanner, element string, attributes []attribute) []attribute {
	list := d.lists[element]
	if list == nil {
		return attributes
	}
	given := map[string]bool{}
	for i, a := range attributes {
		attributes[i].flags |= list.types[a.name]
		given[a.name] = true
	}
	for _, a := range list.defaults {
		if !given[a.name] {
			attributes = append(attributes, a)
			d.added += len(a.name) + len(` =""`) + len(s.source(a.value))
		}
	}
	if d.added > len(s.text)+defaultsAllowance {
		s.failf("the attribute defaults of the DTD more than double the size of the document")
	}
	return attributes
}
