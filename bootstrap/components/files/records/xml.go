package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// maxInherited bounds the document type and the start tags around a record, which are parsed with each record and saved with each position.
const maxInherited = 64 << 10

// selector says which elements are records.
type selector struct {
	text string
	// names are those of the element and its nearest ancestors, the outermost first. With rooted, that is the root element.
	names  []string
	rooted bool
}

func parseSelector(text string) (selector, error) {
	rest, rooted := strings.CutPrefix(text, "/")
	if after, anywhere := strings.CutPrefix(text, "//"); anywhere {
		rest, rooted = after, false
	}
	s := selector{text: text, names: strings.Split(rest, "/"), rooted: rooted}
	if slices.ContainsFunc(s.names, func(name string) bool { return name != "*" && !dom.IsQName(name) }) {
		return s, fmt.Errorf("%q must be the name of an element, such as order, or a path of names, such as /orders/order", text)
	}
	return s, nil
}

// matches takes the names of an element and all its ancestors. A name without a prefix matches any prefix.
func (s selector) matches(open []string) bool {
	if len(open) < len(s.names) || s.rooted && len(open) > len(s.names) {
		return false
	}
	for i, name := range open[len(open)-len(s.names):] {
		if want := s.names[i]; want != "*" && want != name && want != name[strings.IndexByte(name, ':')+1:] {
			return false
		}
	}
	return true
}

// elements finds where records begin and end. Each record is then parsed by package dom, inside the start tags of its ancestors, so that it
// is checked and extracted as the service xml does it. Outside of records, only the nesting of tags is checked.
type elements struct {
	source   *bufio.Reader
	selector selector
	limit    int64
	// found is set if the document has had a record, or need not have one.
	found, hasRoot bool
	at             Position
	// open has the names of the open elements, and buffer the text of the present record or markup.
	open   []string
	buffer []byte
	// before and after are the text around a record, or "" if the ancestors have changed.
	before, after string
}

func newElements(t *text, at Position, s selector, mayLack bool, limit int64) *elements {
	e := &elements{
		source: bufio.NewReaderSize(t.from(at.Offset), bufferSize), selector: s, limit: limit, at: at,
		found: mayLack || at.Offset > 0, hasRoot: at.Offset > 0,
	}
	for _, tag := range at.Ancestors {
		e.open = append(e.open, tagName(tag))
	}
	return e
}

// tagName returns the name in a start or end tag.
func tagName(tag string) string {
	tag = strings.TrimLeft(tag, "</")
	return tag[:strings.IndexAny(tag+">", dom.Space+"/>")]
}

func (e *elements) errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %s", e.at.Lines+1, fmt.Sprintf(format, args...))
}

func (e *elements) next() (Record, error) {
	for {
		e.buffer = e.buffer[:0]
		if err := e.skipText(); err != nil {
			return Record{}, err
		}
		line, depth := e.at.Lines+1, len(e.open)
		opens, closes, err := e.markup()
		switch {
		case err != nil:
			return Record{}, err
		case opens && e.selector.matches(e.open):
			return e.record(line, depth, closes)
		case opens && !closes:
			e.at.Ancestors, e.before = append(slices.Clip(e.at.Ancestors), string(e.buffer)), ""
		case closes:
			if e.open = e.open[:len(e.open)-1]; !opens {
				e.at.Ancestors, e.before = e.at.Ancestors[:len(e.open)], ""
			}
		case depth == 0 && bytes.HasPrefix(e.buffer, []byte("<!DOCTYPE")):
			e.at.Doctype, e.before = string(e.buffer), ""
		}
	}
}

// skipText reads up to the next markup outside of records, and leaves its < in the buffer.
func (e *elements) skipText() error {
	for {
		text, err := e.source.ReadSlice('<')
		if len(e.open) == 0 && len(bytes.Trim(text, dom.Space+"<")) > 0 {
			return e.errorf("the content is not XML: there is text outside of the root element")
		}
		e.count(text)
		switch {
		case err == nil:
			e.buffer = append(e.buffer, '<')
			return nil
		case errors.Is(err, bufio.ErrBufferFull):
		case !errors.Is(err, io.EOF) || len(e.open) > 0:
			return e.unexpected(err)
		case !e.hasRoot:
			return errors.New("the content is not XML: it has no element")
		case !e.found:
			return fmt.Errorf("no element matches %s: correct element, or set if-none: filter to accept such documents", e.selector.text)
		default:
			return err
		}
	}
}

func (e *elements) count(text []byte) {
	e.at.Offset += int64(len(text))
	e.at.Lines += bytes.Count(text, []byte("\n"))
}

func (e *elements) unexpected(err error) error {
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case len(e.open) == 0:
		return e.errorf("the document ends within a tag")
	}
	return e.errorf("the document ends within <%.80s>", e.open[len(e.open)-1])
}

// through appends the text up to and including a byte to the buffer.
func (e *elements) through(end byte) error {
	for {
		if int64(len(e.buffer)) > e.limit {
			return tooLarge(e.at.Lines+1, e.limit)
		}
		text, err := e.source.ReadSlice(end)
		e.count(text)
		if e.buffer = append(e.buffer, text...); !errors.Is(err, bufio.ErrBufferFull) {
			return e.unexpected(err)
		}
	}
}

// markup reads what follows the < at the end of the buffer. A start tag opens an element, which it adds to open. An end tag closes one,
// which it leaves in open. An empty-element tag does both.
func (e *elements) markup() (opens, closes bool, err error) {
	start := len(e.buffer) - 1
	for state := (tagScanner{at: start + 1}); !state.complete(e.buffer, start); {
		if err := e.through('>'); err != nil {
			return false, false, err
		}
	}
	tag := e.buffer[start:]
	if tag[1] == '!' || tag[1] == '?' {
		return false, false, nil
	}
	name := tagName(string(tag))
	switch {
	case tag[1] == '/' && len(e.open) == 0:
		return false, false, e.errorf("</%.80s> has no start tag", name)
	case tag[1] == '/' && name != e.open[len(e.open)-1]:
		return false, false, e.errorf("</%.80s> closes <%.80s>", name, e.open[len(e.open)-1])
	case tag[1] == '/':
		return false, true, nil
	case !utf8.ValidString(name) || !dom.IsQName(name):
		return false, false, e.errorf(`"<" does not start a tag; write &lt; for the character`)
	case len(e.open) >= dom.MaxDepth:
		return false, false, e.errorf("elements are nested more than %d deep", dom.MaxDepth)
	}
	e.open, e.hasRoot = append(e.open, name), true
	return true, tag[len(tag)-2] == '/', nil
}

// tagScanner finds the end of markup, which may contain > in quotes, comments and the internal subset of a document type.
type tagScanner struct {
	// at is the first byte that has not been looked at. until ends the quotes or the comment that it is in.
	at       int
	until    string
	inSubset bool
}

// complete reports whether the markup that begins at start ends with the text, which ends with > unless it has only begun.
func (s *tagScanner) complete(text []byte, start int) bool {
	for _, pair := range [][2]string{{"<!--", "-->"}, {"<![CDATA[", "]]>"}, {"<?", "?>"}} {
		if rest, is := bytes.CutPrefix(text[start:], []byte(pair[0])); is {
			return bytes.HasSuffix(rest, []byte(pair[1]))
		}
	}
	for ; s.at < len(text); s.at++ {
		switch rest := text[s.at:]; {
		case s.until != "":
			if bytes.HasPrefix(rest, []byte(s.until)) {
				s.at, s.until = s.at+len(s.until)-1, ""
			}
		case rest[0] == '"':
			s.until = `"`
		case rest[0] == '\'':
			s.until = `'`
		case rest[0] == '>' && !s.inSubset:
			return true
		case text[start+1] != '!':
		case rest[0] == '[' || rest[0] == ']':
			s.inSubset = rest[0] == '['
		case bytes.HasPrefix(rest, []byte("<!--")):
			s.at, s.until = s.at+len("!--"), "-->"
		case bytes.HasPrefix(rest, []byte("<?")):
			s.at, s.until = s.at+len("?"), "?>"
		}
	}
	return false
}

// record reads the rest of the element whose start tag is in the buffer. depth is the number of its ancestors.
func (e *elements) record(line, depth int, closes bool) (Record, error) {
	for {
		if closes {
			if e.open = e.open[:len(e.open)-1]; len(e.open) == depth {
				break
			}
		}
		err := e.through('<')
		if err == nil {
			_, closes, err = e.markup()
		}
		if err != nil {
			return Record{}, err
		}
	}
	if e.before == "" {
		if err := e.enclose(); err != nil {
			return Record{}, fmt.Errorf("the elements around line %d: %w", line, err)
		}
	}
	e.found = true
	record := Record{Line: line, After: e.at}
	doc, err := parse(e.before + string(e.buffer) + e.after)
	if err != nil {
		record.Content, record.Fault = bytes.Clone(e.buffer), fmt.Errorf("the element in line %d: %w", line, withoutLine(err))
		return record, nil
	}
	for n := dom.Root; record.Content == nil; n++ {
		if doc.Kind(n) == dom.Element {
			if depth--; depth < 0 {
				record.Content = doc.Extract(n)
			}
		}
	}
	return record, nil
}

// enclose builds and checks the text around a record.
func (e *elements) enclose() error {
	e.before, e.after = " "+e.at.Doctype+strings.Join(e.at.Ancestors, ""), ""
	for _, name := range slices.Backward(e.open) {
		e.after += "</" + name + ">"
	}
	if len(e.before) > maxInherited {
		return fmt.Errorf("their start tags and the document type have more than %d bytes", maxInherited)
	}
	_, err := parse(e.before + "<a/>" + e.after)
	return withoutLine(err)
}

func parse(text string) (*dom.Document, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("it is not UTF-8; name the encoding in the XML declaration, or set charset")
	}
	doc, err := dom.Parse(text)
	if err != nil {
		return nil, err
	}
	return doc, doc.CheckPrefixes()
}

// withoutLine removes the place from an error of package dom, which is not that in the file.
func withoutLine(err error) error {
	if err == nil {
		return nil
	}
	if place, reason, found := strings.Cut(err.Error(), ": "); found && strings.HasPrefix(place, "line ") {
		return errors.New(reason)
	}
	return err
}
