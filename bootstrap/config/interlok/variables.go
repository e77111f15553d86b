package interlok

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/redact"
)

var (
	fileName        = regexp.MustCompile(`^[\w.-]+$`)
	environmentName = regexp.MustCompile(`^[\w.]+$`)
	markup          = regexp.MustCompile(`</[\w-]+>|<[\w-]+[^<>]*/>|<!\[CDATA\[`)
	encoded         = regexp.MustCompile(`^\{password\}|\{password\}[A-Z_]+:`)
	nonASCII        = regexp.MustCompile(`[^[:ascii:]]+`)
)

// pass replaces the variables of one source. Its lookup returns a text with references.
type pass struct {
	syntax *regexp.Regexp
	lookup func(at *element, name string) (text string, found bool)
}

func (a pass) replace(at *element, text string) string {
	return a.syntax.ReplaceAllStringFunc(text, func(written string) string {
		if value, found := a.lookup(at, a.syntax.FindStringSubmatch(written)[1]); found {
			return value
		}
		return written
	})
}

// syntax returns the pattern of a variable for the pre-processor whose properties have this prefix.
func (p *preprocessor) syntax(prefix string) *regexp.Regexp {
	return regexp.MustCompile(regexp.QuoteMeta(cmp.Or(p.options.Properties[prefix+"varprefix"], "${")) + `([^{}\s\x00]+?)` +
		regexp.QuoteMeta(cmp.Or(p.options.Properties[prefix+"varpostfix"], "}")))
}

// placeholder returns the pattern of what is resolved within the value of a variable.
func (p *preprocessor) placeholder() *regexp.Regexp {
	for _, key := range []string{variablesKey, environmentKey, systemKey} {
		if cmp.Or(p.options.Properties[key+"varprefix"], "${") != "${" {
			return spec.CustomPlaceholder
		}
	}
	return spec.Placeholder
}

// interprets reports whether the translation must see the value of a variable.
func (p *preprocessor) interprets(value string) bool {
	return p.placeholder().MatchString(value) || spec.XMLEntity.MatchString(value)
}

func (p *preprocessor) filePass() pass { return pass{p.pattern, p.fromFile} }

// relativeURLs makes a file URL that begins with the working directory a relative one, which is valid on every node.
var relativeURLs = pass{
	regexp.MustCompile(`file:(?://localhost)?/*\$\{(user\.dir)\}`), func(*element, string) (string, bool) { return "file:///.", true },
}

func (p *preprocessor) systemPasses(syntax *regexp.Regexp) []pass {
	if p.system.values["user.dir"]+p.system.values["sysprop.user.dir"] != "" {
		return []pass{{syntax, p.fromSystem}}
	}
	return []pass{relativeURLs, {syntax, p.fromSystem}}
}

// expand resolves the variables of the files within each other.
func (p *preprocessor) expand() error {
	usual := pass{p.pattern, func(_ *element, name string) (string, bool) {
		_, defined := p.variables[name]
		return "${" + name + "}", defined
	}}
	p.trimmed = spec.Variables{}
	for name, value := range p.variables {
		p.trimmed[name] = usual.replace(nil, strings.TrimFunc(value, func(r rune) bool { return r <= ' ' }))
	}
	return cmp.Or(p.variables.Expand(), p.trimmed.Expand())
}

// substitute returns a text with references, and with the values of the variables. One without a value is a reference in both.
func (p *preprocessor) substitute(e *element, part section) (content, value string) {
	content = part.text
	for i, a := range p.passes {
		before, early := content, i < len(p.passes)-p.afterIncludes
		p.inCDATA = part.cdata && early
		if content = a.replace(e, content); content != before && early && e.file != p.file && p.options.Properties != nil {
			e.differs("variables in an included file are replaced; Interlok does that only for the pre-processors after xinclude")
		}
	}
	if p.environment != nil { // the node may have variables that this process lacks
		content = pass{p.environment, func(_ *element, name string) (string, bool) {
			return reference(name), environmentName.MatchString(name)
		}}.replace(e, content)
	}
	for _, left := range p.pattern.FindAllStringSubmatch(content, -1) {
		if p.strict {
			e.gap("%s", strings.Join(append([]string{"the variable " + left[1] + " is not defined"}, p.skipped...), "; there is no file "))
		} else {
			e.differs("%s stays as text; if it is a variable, define it and check the property preProcessors", left[0])
		}
	}
	return content, rewrite(content, unchanged, func(name string) string {
		if defined, found := p.variables[name]; found {
			return defined
		}
		if defined, found := os.LookupEnv(name); found {
			return defined
		}
		return reference(name)
	})
}

func (p *preprocessor) fromFile(e *element, name string) (string, bool) {
	value, found := p.trimmed[name]
	if p.size += len(value); !found || p.size > maxSize {
		return "", false
	}
	if letters := nonASCII.FindString(value); letters != "" && strings.Contains(p.texts, letters) {
		e.differs("the variable %s is read as UTF-8; Interlok reads its file as ISO-8859-1", name)
	}
	switch {
	case p.refuseValue(e, name, value):
		return "", true
	case fileName.MatchString(name) && value == p.variables[name] && !p.interprets(value) && !p.pattern.MatchString(value):
		return reference(name), true
	}
	if p.mayBeSecret(e, name, value) && (p.pattern.MatchString("${a}") || !p.pattern.MatchString(p.variables[name])) { // a node expands only ${}
		value = spec.ReplacePieces(name, value, p.inCDATA, p.placeholder(), p.define)
	} else {
		value = spec.ParsedAsXML(value, p.inCDATA)
	}
	// Within a value, Interlok needs no pre-processor for the other sources.
	for _, a := range p.systemPasses(p.pattern) {
		value = a.replace(e, value)
	}
	return pass{p.pattern, p.fromEnvironment}.replace(e, value), true
}

// mayBeSecret reports whether a value must stay out of a release, even if the translation has to interpret it.
func (p *preprocessor) mayBeSecret(e *element, name, value string) bool {
	_, local := spec.LocalPath(value)
	return p.options.forNode && (!local && !strings.HasPrefix(value, "file:") || redact.InVariable(name, value) != nil ||
		e != nil && redact.InSetting(e.name, value) != nil)
}

// define returns a reference to a variable that a node derives itself.
func (p *preprocessor) define(name, value string) string {
	p.variables[name] = value
	return reference(name)
}

// refuseValue records a gap for a value that Interlok would decode or parse, and reports whether it did.
func (p *preprocessor) refuseValue(e *element, name, value string) bool {
	switch {
	case markup.MatchString(value) && !p.inCDATA, strings.Contains(value, "]]>"), strings.Contains(value, marker):
		e.gap("the variable %s contains XML elements or a NUL; write its value into the adapter file", name)
	case encoded.MatchString(value):
		e.gap("the variable %s is an encoded password, which cannot be read; define it as ${NAME}, and set that environment variable", name)
	default:
		return false
	}
	return true
}

func (p *preprocessor) fromEnvironment(e *element, name string) (string, bool) {
	value, found := os.LookupEnv(name)
	if spec.ParsedAsXML(value, p.inCDATA) != value {
		e.differs("the environment variable %s is used as it is; Interlok decodes the XML entities in it", name)
	}
	if _, inFile := p.variables[name]; inFile || !environmentName.MatchString(name) { // a reference would not reach the environment
		return value, found
	}
	return reference(name), found
}

// fromSystem returns a reference to a property if the node can resolve one, and otherwise the value.
func (p *preprocessor) fromSystem(e *element, name string) (string, bool) {
	value, found := p.system.values.Lookup(name)
	if !found || p.refuseValue(e, name, value) {
		return "", found
	}
	p.system.applied[name] = true
	if name == "user.dir" && !p.options.forNode {
		e.differs("user.dir is the folder in which the import runs, %s", value)
	}
	whole := fileName.MatchString(name) && !p.interprets(value)
	if !p.options.forNode || value == "" || !whole && !p.mayBeSecret(e, name, value) {
		return spec.ParsedAsXML(value, p.inCDATA), true
	}
	if !slices.Contains(p.files, spec.SystemFile) {
		p.files = append(p.files, spec.SystemFile)
	}
	if !whole {
		return spec.ReplacePieces(spec.SystemPrefix+name, value, p.inCDATA, p.placeholder(), p.define), true
	}
	return p.define(spec.SystemPrefix+name, value), true
}
