package interlok

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

const (
	// maxSize bounds adapter.xml together with its includes and the values of its variables.
	maxSize = 16 << 20

	variablesKey = "variable-substitution."
	usualFile    = "variables.properties"
)

var errTooLarge = fmt.Errorf("the configuration has more than %d MiB", maxSize>>20)

// preprocessor does what Interlok's pre-processors do: it resolves includes and variables.
type preprocessor struct {
	// dir is the folder of adapter.xml.
	dir     string
	options Options
	// These are the pre-processors that are enabled.
	includes, environment, system bool
	// strict makes an undefined variable a gap.
	strict  bool
	pattern *regexp.Regexp
	// files are the files of variables, as the adapter file names them.
	files     []string
	variables spec.Variables
	// size is the number of bytes so far.
	size int
	// sum covers the XML files so far.
	sum [sha256.Size]byte
}

func newPreprocessor(file string, options Options) (*preprocessor, error) {
	p := &preprocessor{dir: filepath.Dir(file), options: options, variables: spec.Variables{}}
	properties := options.Properties
	p.pattern = regexp.MustCompile(regexp.QuoteMeta(cmp.Or(properties[variablesKey+"varprefix"], "${")) + `([^{}\s]+?)` +
		regexp.QuoteMeta(cmp.Or(properties[variablesKey+"varpostfix"], "}")))
	files, err := p.enable()
	if len(options.Variables) > 0 {
		files = options.Variables
	}
	for _, name := range files {
		err = errors.Join(err, p.addVariables(name))
	}
	if err == nil {
		err = p.variables.Expand()
	}
	return p, err
}

// enable reads which pre-processors the properties name, and returns the files of variables.
func (p *preprocessor) enable() (files []string, err error) {
	properties := p.options.Properties
	if properties == nil {
		p.includes, p.environment = true, true
		if usual := filepath.Join(p.dir, usualFile); exists(usual) {
			files = append(files, usual)
		}
		return files, nil
	}
	for _, name := range strings.FieldsFunc(properties["preProcessors"], func(r rune) bool { return r == ':' || r == ' ' }) {
		switch name {
		case "xinclude":
			p.includes = true
		case "environmentVariables":
			p.environment = true
		case "systemProperties":
			p.system = true
		case "variableSubstitution":
			p.strict = strings.HasPrefix(strings.ToUpper(properties[variablesKey+"impl"]), "STRICT")
			for _, key := range slices.Sorted(maps.Keys(properties)) {
				if strings.HasPrefix(key, variablesKey+"properties.url") {
					files = append(files, strings.TrimSpace(properties[key]))
				}
			}
			if strings.EqualFold(properties[variablesKey+"url.useHostname"], "true") {
				err = errors.Join(err, errors.New(variablesKey+"url.useHostname is not supported; name the file of this machine"))
			}
		default:
			err = errors.Join(err, fmt.Errorf("preProcessors: %s is not supported; supported: variableSubstitution, xinclude, "+
				"environmentVariables, systemProperties", name))
		}
	}
	return files, err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// locate finds a file as Interlok does: from the working directory, which is usually above the configuration, or on the class path.
func (p *preprocessor) locate(path string) string {
	if !filepath.IsAbs(path) {
		for _, dir := range []string{".", filepath.Join(p.dir, ".."), p.dir} {
			if candidate := filepath.Join(dir, path); exists(candidate) {
				return candidate
			}
		}
	}
	return path
}

// relative returns a path as seen from the folder of adapter.xml.
func (p *preprocessor) relative(path string) (string, error) {
	dir, dirErr := filepath.Abs(p.dir)
	path, err := filepath.Abs(path)
	if err = errors.Join(err, dirErr); err != nil {
		return "", err
	}
	return filepath.Rel(dir, path)
}

func (p *preprocessor) addVariables(url string) error {
	path, local := spec.LocalPath(url)
	if !local || !strings.HasSuffix(path, ".properties") {
		return fmt.Errorf("variables: %s is not a local file that ends in .properties", url)
	}
	path = p.locate(path)
	text, err := p.read(os.Open(path))
	if err == nil {
		err = p.variables.Add(text)
	}
	if err != nil {
		return fmt.Errorf("variables: %s: %w", url, err)
	}
	if name, err := p.relative(path); err == nil && (filepath.IsLocal(name) || !filepath.IsAbs(path)) {
		path = name
	}
	p.files = append(p.files, filepath.ToSlash(path))
	return nil
}

// read returns the content of a file that was just opened, and closes it.
func (p *preprocessor) read(file *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, int64(max(maxSize-p.size, 0))+1))
	// The minimum also bounds the number of files.
	if p.size += max(len(text), 4<<10); p.size > maxSize {
		return nil, errTooLarge
	}
	return text, err
}

func (p *preprocessor) parse(file string, text []byte) (*element, error) {
	p.sum = sha256.Sum256(append(p.sum[:], text...))
	return parseXML(file, text)
}

// document reads adapter.xml.
func (p *preprocessor) document(file string) (*element, error) {
	text, err := p.read(os.Open(file))
	if err != nil {
		return nil, fmt.Errorf("adapter file %s: %w", file, err)
	}
	root, err := p.parse(file, text)
	if err != nil {
		return nil, err
	}
	if p.process(root, 0); p.size > maxSize {
		return nil, fmt.Errorf("%s: %w", file, errTooLarge)
	}
	return root, nil
}

func (p *preprocessor) process(e *element, depth int) {
	for name, value := range e.attributes {
		_, value = p.substitute(e, value)
		e.attributes[name] = printable(value)
	}
	for i := 0; i < len(e.children) && p.size <= maxSize; i++ {
		child := e.children[i]
		if p.process(child, depth+1); child.name != includeElement {
			continue
		}
		included, err := p.include(child, depth)
		if err != nil {
			// The gap is the parent's, because some entries of the tables read no children.
			e.findings = append(e.findings, Finding{File: child.file, Line: child.line, Component: includeElement, Text: err.Error(), Gap: true})
			e.children = slices.Delete(e.children, i, i+1)
			i--
			continue
		}
		included.parent, included.includedAt, e.children[i] = e, child, included
		p.process(included, depth+1)
	}
	e.content, e.value = p.substitute(e, e.content)
}

// include reads the document that an xi:include names. It must be in the folder of adapter.xml, also after links are followed.
func (p *preprocessor) include(e *element, depth int) (*element, error) {
	href := e.attributes["href"]
	path, local := spec.LocalPath(href)
	switch {
	case !p.includes:
		return nil, errors.New("includes need xinclude in the property preProcessors")
	case len(e.attributes) > 1 && (len(e.attributes) > 2 || e.attributes["parse"] != "xml"), len(e.children) > 0, href == "":
		return nil, errors.New("only the attribute href is supported, without a fallback")
	case !local:
		return nil, fmt.Errorf("%s is not a local file", href)
	case depth > maxDepth:
		return nil, fmt.Errorf("%s is nested more than %d deep; check that it does not include itself", href, maxDepth)
	}
	if beside := filepath.Join(filepath.Dir(e.file), path); !filepath.IsAbs(path) && exists(beside) {
		path = beside
	} else {
		path = p.locate(path)
	}
	name, err := p.relative(path)
	if err != nil || !filepath.IsLocal(name) {
		return nil, fmt.Errorf("%s was not found in the folder of the adapter file", href)
	}
	text, err := p.read(os.OpenInRoot(p.dir, name))
	if err != nil {
		return nil, fmt.Errorf("%s cannot be included: %w", href, err)
	}
	return p.parse(filepath.Join(p.dir, name), text)
}

var (
	fileName        = regexp.MustCompile(`^[\w.-]+$`)
	environmentName = regexp.MustCompile(`^[\w.]+$`)
	// interpreted matches what the translation must see in the value of a variable.
	interpreted = regexp.MustCompile(`[%$]\w*\{|\$[A-Z_]+\$|&(?:amp|lt|gt|quot|apos);`)
	markup      = regexp.MustCompile(`</[\w-]+>|<[\w-]+[^<>]*/>`)
	entities    = strings.NewReplacer("&amp;", "&", "&lt;", "<", "&gt;", ">", "&quot;", `"`, "&apos;", "'")
)

// substitute returns a text with references, and with the values of the variables. One without a value is a reference in both.
func (p *preprocessor) substitute(e *element, text string) (content, value string) {
	content = p.pattern.ReplaceAllStringFunc(text, func(found string) string {
		name := p.pattern.FindStringSubmatch(found)[1]
		defined, inFile := p.variables[name]
		if p.size += len(defined); !inFile || p.size > maxSize {
			return p.outside(e, name, found)
		}
		if markup.MatchString(defined) || strings.Contains(defined, marker) {
			e.gap("the variable %s contains XML elements or a NUL; write its value into the adapter file", name)
			return ""
		}
		if fileName.MatchString(name) && !interpreted.MatchString(defined) {
			return reference(name)
		}
		// Interlok replaces variables before it parses the XML.
		return p.pattern.ReplaceAllStringFunc(entities.Replace(defined), func(found string) string {
			return p.outside(e, p.pattern.FindStringSubmatch(found)[1], found)
		})
	})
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

// outside returns the text for a variable that no file defines.
func (p *preprocessor) outside(e *element, name, written string) string {
	if p.system {
		if value, found := spec.SystemProperties(p.options.Properties).Lookup(name); found {
			return p.systemProperty(name, strings.ReplaceAll(value, marker, ""))
		}
		if name == "user.dir" {
			return "."
		}
	}
	if p.environment && environmentName.MatchString(name) {
		return reference(name)
	}
	if p.strict {
		e.gap("the variable %s is not defined", name)
	} else {
		e.differs("%s stays as text; if it is a variable, define it and check the property preProcessors", written)
	}
	return written
}

// systemProperty returns a reference to a property if the node can resolve one, and otherwise the value.
func (p *preprocessor) systemProperty(name, value string) string {
	if !p.options.forNode || value == "" || !fileName.MatchString(name) || interpreted.MatchString(value) {
		return value
	}
	if !slices.Contains(p.files, spec.SystemFile) {
		p.files = append(p.files, spec.SystemFile)
	}
	p.variables[spec.SystemPrefix+name] = value
	return reference(spec.SystemPrefix + name)
}
