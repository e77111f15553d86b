package program

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// useSaxon is the remedy for what xsltproc cannot do.
const useSaxon = "install Saxon-HE and set engine: saxon"

// laterAttributes has the elements that xsltproc implements, each with the attributes that only XSLT 2.0 or 3.0 gives it.
// xsltproc ignores those attributes, and most other elements, without an error.
var laterAttributes = map[string]string{
	"apply-imports": "", "apply-templates": "", "attribute-set": "", "call-template": "", "choose": "", "fallback": "", "for-each": "", "if": "",
	"import": "", "include": "", "namespace-alias": "", "otherwise": "", "preserve-space": "", "strip-space": "", "stylesheet": "", "text": "",
	"transform": "", "when": "",

	"attribute":              "select separator type validation",
	"comment":                "select",
	"copy":                   "select copy-namespaces inherit-namespaces type validation",
	"copy-of":                "copy-namespaces type validation",
	"decimal-format":         "exponent-separator",
	"element":                "inherit-namespaces type validation",
	"key":                    "collation composite",
	"message":                "select error-code",
	"number":                 "select ordinal start-at",
	"param":                  "as required tunnel static",
	"processing-instruction": "select",
	"sort":                   "collation stable",
	"template":               "as",
	"value-of":               "separator",
	"variable":               "as static",
	"with-param":             "as tunnel",
	"output": "name use-character-maps byte-order-mark normalization-form escape-uri-attributes include-content-type undeclare-prefixes " +
		"html-version item-separator suppress-indentation parameter-document",
}

// laterEverywhere are such attributes of any element.
const laterEverywhere = "xpath-default-namespace use-when expand-text default-collation default-mode default-validation"

// featureTest matches a condition by which a stylesheet adapts to its processor.
var featureTest = regexp.MustCompile(`(?:function|element)-available|system-property`)

// feature is a function or an extension element.
type feature struct{ kind, namespace, name string }

// languageCheck finds what is neither XSLT 1.0 nor an extension of the installed xsltproc.
type languageCheck struct {
	Options
	modules []*module
	// used has the features in the order of their first use, and users the elements that use each.
	used    []feature
	users   map[feature][]user
	defined map[feature]bool
}

// user is an element that needs something which xsltproc may lack.
type user struct {
	module  *module
	element dom.Node
	what    string
}

func (s *Stylesheet) checkLanguage(ctx context.Context, modules []*module) error {
	c := &languageCheck{Options: s.options, modules: modules, users: map[feature][]user{}, defined: map[feature]bool{}}
	for _, m := range modules {
		for n := range m.elements() {
			if err := c.element(m, n); err != nil {
				return err
			}
		}
	}
	var probe strings.Builder
	for i, f := range c.used {
		declaration, name := "", f.name
		if f.namespace != "" {
			declaration, name = fmt.Sprintf(` xmlns:p="%s"`, dom.AppendEscaped(nil, f.namespace)), "p:"+name
		}
		fmt.Fprintf(&probe, `<xsl:if%s test="not(%s-available('%s'))">[%d]</xsl:if>`, declaration, f.kind, name, i)
	}
	unavailable, err := s.inspect(ctx, withTemplate(probe.String()), "-", s.path)
	for i, f := range c.used {
		if c.defined[f] || !strings.Contains(string(unavailable), "["+strconv.Itoa(i)+"]") {
			continue
		}
		for _, u := range c.users[f] {
			if err := c.lacks(u); err != nil {
				return err
			}
		}
	}
	return err
}

// lacks refuses the stylesheet, or fails only the documents that reach the element.
func (c *languageCheck) lacks(u user) error {
	m, n := u.module, u.element
	err := m.unsupported(n, u.what)
	for slices.Contains([]string{"with-param", "sort", "when", "otherwise"}, m.instruction(n)) && !m.isLaterBranch(n) {
		n = m.Parent(n)
	}
	switch {
	case c.Warn == nil || n == dom.Root:
		return err
	case m.mayBeSkipped(n) && m.instruction(n) != "param":
		m.barred[n] = err
	case !c.isUnused(u):
		return err
	}
	c.Warn(err)
	return nil
}

// isLaterBranch reports whether an element is an xsl:when that follows another one.
func (m *module) isLaterBranch(n dom.Node) bool {
	return m.instruction(n) == "when" &&
		slices.ContainsFunc(slices.Collect(m.Children(m.Parent(n))), func(other dom.Node) bool { return other < n && m.instruction(other) == "when" })
}

// references has, for each kind of declaration, the pattern of an "element attribute=value" that may refer to the name %s.
var references = map[string]string{
	"variable":      `\$(?:\S+:)?%s(?:[^\w.-]|$)`,
	"param":         `\$(?:\S+:)?%s(?:[^\w.-]|$)`,
	"key":           `key\s*\(\s*(?:[^'"\s]|['"](?:\S+:)?%s['"])`,
	"attribute-set": `(?s)use-attribute-sets=.*%s`,
	"template":      `(?s)^call-template name=.*%s`,
}

// isUnused reports whether an element belongs to a top-level declaration that nothing refers to.
func (c *languageCheck) isUnused(u user) bool {
	m, n := u.module, u.element
	for m.Parent(n) != dom.Root && !m.isStylesheet(m.Parent(n)) {
		n = m.Parent(n)
	}
	kind, name := m.instruction(n), dom.Name{Qualified: strings.TrimSpace(m.attribute(n, "name"))}
	fails := (kind == "variable" || kind == "param") && strings.HasPrefix(u.what, "the function ") // xsltproc evaluates unused ones too
	if references[kind] == "" || fails || kind == "template" && m.attribute(n, "match") != "" {
		return false
	}
	reference := regexp.MustCompile(fmt.Sprintf(references[kind], regexp.QuoteMeta(name.Local())))
	for _, other := range c.modules {
		for element := range other.elements() {
			for a := range other.Attributes(element) {
				if reference.MatchString(other.instruction(element) + " " + other.Name(a).Local() + "=" + other.Value(a)) {
					return false
				}
			}
		}
	}
	return true
}

// mayBeSkipped reports whether an element is within a condition, or within a template that not every document reaches.
func (m *module) mayBeSkipped(element dom.Node) bool {
	for n := m.Parent(element); n != dom.Root; n = m.Parent(n) {
		if match := m.attribute(n, "match"); m.instruction(n) == "template" && (match != "/" && match != "/*" || m.attribute(n, "mode") != "") {
			return true
		}
	}
	return m.isConditional(m.Parent(element))
}

// harmless matches the later attributes that only check something, or ask for what xsltproc does anyway.
var harmless = regexp.MustCompile(`^(?:(?:required|stable)=.*|(?:(?:copy|inherit)-namespaces|escape-uri-attributes|include-content-type)=yes|` +
	`(?:tunnel|static|expand-text|byte-order-mark|undeclare-prefixes)=no|normalization-form=none|(?:default-)?validation=(?:strip|preserve))$`)

// textType matches the types for which the text of a variable can stand.
var textType = regexp.MustCompile(`:(?:string|integer|decimal|double)\??$`)

// mayBeIgnored reports whether a later attribute usually leaves the result as it is. A type can change what the content of a variable means.
func (m *module) mayBeIgnored(a dom.Node) bool {
	n, name, value := m.Parent(a), m.Name(a).Local(), strings.TrimSpace(m.Value(a))
	if name == "as" {
		return m.instruction(n) == "template" || m.attribute(n, "select") != "" || textType.MatchString(value) || len(slices.Collect(m.Children(n))) == 0
	}
	return harmless.MatchString(name + "=" + value)
}

func (c *languageCheck) element(m *module, n dom.Node) error {
	name, optional := m.Name(n), m.isOptional(n)
	var lacking []string
	switch _, known := laterAttributes[name.Local()]; {
	case name.Namespace == functionsNamespace && name.Local() == "function":
		c.defined[m.feature(n, "function", m.attribute(n, "name"))] = true
	case optional:
	case name.Namespace == xslNamespace && !known:
		lacking = append(lacking, name.Qualified)
	case m.hasLaterContent(n):
		lacking = append(lacking, name.Qualified+" with this content")
	case name.Namespace != functionsNamespace && m.isExtension(n):
		c.use(m, n, "element", name.Qualified)
	}
	for a := range m.Attributes(n) {
		switch what := m.laterAttribute(a); {
		case what == "" || optional:
		case c.Warn != nil && m.mayBeIgnored(a):
			c.Warn(m.unsupported(n, what))
		default:
			lacking = append(lacking, what)
		}
		var sources []string
		m.replaceExpressions(a, func(source string, _ bool) string { sources = append(sources, source); return source })
		for _, source := range sources {
			if source := strings.Join(strings.Fields(source), " "); !c.TrustPaths && choosesFile(source) {
				return choosesFileError(source)
			}
			if _, calls := readExpression(source, Options{}); !optional {
				for _, function := range calls {
					c.use(m, n, "function", function)
				}
			}
		}
	}
	if lacking != nil {
		return c.lacks(user{m, n, lacking[0]})
	}
	return nil
}

// use records a feature that must exist. A stylesheet may switch off another processor's extension by any condition, and xsltproc
// fails if it reaches one. But it copies an element whose prefix is not declared for the whole stylesheet.
func (c *languageCheck) use(m *module, n dom.Node, kind, name string) {
	f := m.feature(n, kind, name)
	standard := f.namespace == "" || strings.HasPrefix(f.namespace, "http://www.w3.org/")
	if standard || kind == "element" && !m.isStylesheet(m.extensionScope(n)) || !m.isConditional(n) {
		if c.users[f] == nil {
			c.used = append(c.used, f)
		}
		c.users[f] = append(c.users[f], user{m, n, "the " + kind + " " + name})
	}
}

func (m *module) unsupported(n dom.Node, what string) error {
	return m.errorf(n, "xsltproc implements XSLT 1.0 and EXSLT, but not %s; %s", what, useSaxon)
}

func (m *module) feature(n dom.Node, kind, qualified string) feature {
	name := dom.Name{Qualified: qualified}
	for _, declaration := range m.Namespaces(n) {
		if m.Name(declaration).Qualified == "xmlns:"+name.Prefix() {
			name.Namespace = m.Value(declaration)
		}
	}
	return feature{kind, name.Namespace, name.Local()}
}

// laterAttribute describes an attribute that xsltproc would ignore or misread, or returns "".
func (m *module) laterAttribute(a dom.Node) string {
	element := m.Parent(a)
	instruction, name, value := m.instruction(element), m.Name(a).Qualified, strings.TrimSpace(m.Value(a))
	later := laterAttributes[instruction]
	if instruction == "" { // a literal result element
		name, later = m.instruction(a), laterAttributes["element"]
	}
	if version, _ := strconv.ParseFloat(value, 64); name == "version" && instruction != "output" && version >= 2 {
		return "XSLT " + value
	}
	if slices.Contains(strings.Fields(later+" "+laterEverywhere), name) || strings.HasPrefix(name, "_") ||
		name == "format" && strings.ContainsAny(templatePart.ReplaceAllString(value, ""), "wW") ||
		name == "mode" && strings.ContainsAny(value, "# ") || name == "terminate" && value != "yes" && value != "no" ||
		name == "exclude-result-prefixes" && value == "#all" || name == "method" && slices.Contains([]string{"xhtml", "json", "adaptive"}, value) {
		return fmt.Sprintf("%s=%.40q in %s", name, value, m.Name(element).Qualified)
	}
	return ""
}

// hasLaterContent reports whether an element that is empty in XSLT 1.0 has child elements.
func (m *module) hasLaterContent(n dom.Node) bool {
	return slices.Contains([]string{"value-of", "sort", "key", "apply-imports"}, m.instruction(n)) &&
		slices.ContainsFunc(slices.Collect(m.Children(n)), func(child dom.Node) bool { return m.Kind(child) == dom.Element })
}

func (m *module) isConditional(n dom.Node) bool {
	return n != dom.Root && (m.instruction(n) == "if" || m.instruction(n) == "choose" || m.isConditional(m.Parent(n)))
}

func (m *module) isExtension(element dom.Node) bool { return m.extensionScope(element) != dom.Root }

// extensionScope returns the element that makes an element an extension, or dom.Root.
func (m *module) extensionScope(element dom.Node) dom.Node {
	for n := element; n != dom.Root; n = m.Parent(n) {
		for a := range m.Attributes(n) {
			if m.Name(a).Local() == "extension-element-prefixes" && slices.Contains(strings.Fields(m.Value(a)), m.Name(element).Prefix()) {
				return n
			}
		}
	}
	return dom.Root
}

// isOptional reports whether the stylesheet provides for a processor that lacks an element or its functions, by a test or by xsl:fallback.
func (m *module) isOptional(element dom.Node) bool {
	for n := element; n != dom.Root; n = m.Parent(n) {
		if featureTest.MatchString(m.attribute(n, "test")) {
			return true
		}
		if m.instruction(n) != "choose" && (m.instruction(n) != "" || !m.isExtension(n)) {
			continue
		}
		for child := range m.Children(n) {
			if m.instruction(child) == "fallback" || featureTest.MatchString(m.attribute(child, "test")) {
				return true
			}
		}
	}
	return false
}
