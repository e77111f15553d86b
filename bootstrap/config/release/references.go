package release

import (
	"bytes"
	"fmt"
	"html"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/internal/textfile"
)

// language determines how a file refers to other files.
type language string

const (
	bloblang   language = "bloblang"
	jsonSchema language = "json-schema"
	xml        language = "xml"
	// plain refers to nothing. table is plain data that a mapping parses, and local is any other file that a mapping reads.
	plain language = "plain"
	table language = "table"
	local language = "local"
)

// fileOptions are the options of components that name a file of the release.
var fileOptions = map[string]language{
	"javascript.file": plain, "jolt.file": plain, "grok.pattern_paths": plain, "json_schema.schema_path": jsonSchema,
	"xslt.stylesheet": xml, "xsd.schema": xml,
	"avro.schema": plain, "avro.key-schema": plain, "format_avro.schema": plain, "format_avro.key-schema": plain,
}

// reference is the name of a file in a text.
type reference struct {
	start, end int
	// path is empty if the name is computed.
	path     string
	language language
	// relative is set if path starts at the folder of the text, and not at the root or the working directory.
	relative bool
	// spell returns what replaces the text from start to end, for another path.
	spell func(path string) string
	// reread is set for a call with no_cache.
	reread bool
}

const quoted = `"(?:[^"\\\n]|\\.)*"`

var (
	// bloblangToken matches an import, a call of file or file_rel, or a string or comment in which neither counts.
	bloblangToken = regexp.MustCompile(`(?:\A(?:\s|#.*\n)*from|(?m:^)[ \t]*import)[ \t]+(` + quoted + `)|` +
		`\bfile(_rel)?\(\s*(?:(?:path:\s*)?(` + quoted + `)\s*(?:(\)(?:\.\s*string\(\))?\.\s*parse_(?:json|yaml|csv|xml)\()|[,)]))?|` +
		`"""(?s:.*?)"""|` + quoted + `|#.*`)
	noCache     = regexp.MustCompile(`^\s*(?:no_cache:\s*)?true`)
	schemaToken = regexp.MustCompile(`"\$ref"\s*:\s*"([^"#]+)`)
	// xmlToken matches a comment, text without an expression, a literal reference, or what makes references unpredictable.
	xmlToken = regexp.MustCompile(`<!--(?s:.*?)-->|>[^<>{]*</|` +
		`(?:<(?:[\w.-]+:)?(?:include|import|redefine|override)\s[^>]*?(?:href|schemaLocation)\s*=|` +
		`<!(?:DOCTYPE|ENTITY)[^>\["']*(?:SYSTEM|PUBLIC\s*(?:"[^"]*"|'[^']*')))\s*(?:"([^"]*)"|'([^']*)')|` +
		`[^\w:.-](?:fn:)?(?:document|(?:json-)?doc(?:-available)?|unparsed-text[a-z-]*|collection)\s*\((?:\s*(?:["']|&apos;|&quot;)([^"'&]*)(?:["']|&apos;|&quot;)\s*\))?|` +
		`xml:base|:evaluate\b|:source-document\b`)
)

// references returns those of a text, in its order.
func (l language) references(text string) (found []reference) {
	switch l {
	case bloblang:
		return bloblangReferences(text)
	case jsonSchema:
		for _, at := range schemaToken.FindAllStringSubmatchIndex(text, -1) {
			found = append(found, urlReference(strings.ReplaceAll(text[at[2]:at[3]], `\/`, "/"), at[2], at[3], l)...)
		}
	case xml:
		return xmlReferences(text)
	}
	return found
}

func bloblangReferences(text string) (found []reference) {
	if !strings.Contains(text, "from") && !strings.Contains(text, "import") && !strings.Contains(text, "file") { // most texts, and the search is slow
		return nil
	}
	for _, at := range bloblangToken.FindAllStringSubmatchIndex(text, -1) {
		r := reference{start: at[6], end: at[7], language: local, relative: at[4] >= 0, spell: strconv.Quote}
		r.reread = text[at[1]-1] == ',' && noCache.MatchString(text[at[1]:])
		if at[2] >= 0 {
			r.start, r.end, r.language, r.relative = at[2], at[3], bloblang, true
		} else if at[8] >= 0 {
			r.language = table
		}
		if r.start >= 0 {
			r.path, _ = strconv.Unquote(text[r.start:r.end]) // the parser of the mapping reports an error
		}
		if r.relative = r.relative && !filepath.IsAbs(r.path); r.path != "" || r.relative {
			found = append(found, r)
		}
	}
	return found
}

func xmlReferences(text string) (found []reference) {
	if decoded, err := textfile.UTF8([]byte(text)); err == nil && strings.Contains(text, "\x00") && !bytes.Contains(decoded, []byte{0}) {
		// The offsets do not apply to UTF-16, and only relative references need none.
		return slices.DeleteFunc(xmlReferences(string(decoded)), func(r reference) bool { return !r.relative })
	}
	for _, at := range xmlToken.FindAllStringSubmatchIndex(text, -1) {
		if start, end := max(at[2], at[4], at[6]), max(at[3], at[5], at[7]); start >= 0 {
			name, _, _ := strings.Cut(text[start:end], "#")
			found = append(found, urlReference(html.UnescapeString(name), start, start+len(name), xml)...)
		} else if !strings.HasPrefix(text[at[0]:], "<!--") && !strings.HasSuffix(text[:at[1]], "</") {
			found = append(found, reference{relative: true})
		}
	}
	return found
}

// urlReference returns nothing unless the URL names a local file.
func urlReference(name string, start, end int, l language) []reference {
	if strings.HasPrefix(name, "file:") {
		path, ok := spec.LocalPath(name)
		if rest, found := strings.CutPrefix(name, "file://"); found && l == jsonSchema && !strings.HasPrefix(rest, "/") {
			path, ok = spec.LocalPath("file:" + rest) // the validator takes no part of the URL for a host
		}
		if !ok || path == "" {
			return nil
		}
		return []reference{{start, end, path, l, false, fileURL, false}}
	}
	if name == "" || strings.Contains(name, "://") {
		return nil
	}
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	return []reference{{start, end, name, l, !filepath.IsAbs(name), fileURL, false}}
}

func fileURL(path string) string {
	escaped := (&url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/")}).String()
	return strings.NewReplacer("&", "%26", "+", "%2B").Replace(escaped)
}

// settings calls see for each value in the settings of a component, with its references.
func settings(root *yaml.Node, see func(*yaml.Node, []reference)) {
	visit(root, "", "", func(parent, key string, n *yaml.Node) {
		switch l, isFile := fileOptions[parent+"."+key]; {
		case n.Kind != yaml.ScalarNode || key == "":
		case l == jsonSchema:
			see(n, urlReference(n.Value, 0, len(n.Value), l))
		case isFile:
			see(n, []reference{{end: len(n.Value), path: n.Value, language: l, spell: filepath.Clean}})
		case parent == "json_schema":
			see(n, jsonSchema.references(n.Value))
		default:
			see(n, bloblang.references(n.Value))
		}
	})
}

// resourcesPlace begins the places in the resources.
const resourcesPlace = "resources"

// roots returns the references of an adapter by their places, which unlike the paths do not depend on the variables of a node.
func roots(cfg *spec.Config) map[string]reference {
	found := map[string]reference{}
	eachComponent(cfg, func(name string, node *yaml.Node) { addPlaces(found, name, withValues(node)) })
	return found
}

// withValues returns a read-only node of a Config with its variables replaced.
func withValues(node *yaml.Node) *yaml.Node {
	if !hasVariable(node) {
		return node
	}
	resolved, _ := document.Source{Lookup: os.LookupEnv}.Resolve(node) // the check of the component reports errors
	return resolved
}

// unresolvedRoots returns the references with a variable in the components that lack one on this node. Their paths are as they are written.
func unresolvedRoots(cfg *spec.Config) map[string]reference {
	found := map[string]reference{}
	eachComponent(cfg, func(name string, node *yaml.Node) {
		if !hasVariable(node) {
			return
		}
		if _, faults := (document.Source{Lookup: os.LookupEnv}).Resolve(node); len(faults) > 0 {
			addPlaces(found, name, node)
		}
	})
	maps.DeleteFunc(found, func(_ string, r reference) bool { return !strings.Contains(r.path, "${") })
	return found
}

// hasVariable is false for a node that has only interpolations.
func hasVariable(node *yaml.Node) bool {
	return strings.Count(node.Value, "${") > strings.Count(node.Value, "${!") || slices.ContainsFunc(node.Content, hasVariable)
}

func eachComponent(cfg *spec.Config, see func(name string, node *yaml.Node)) {
	if resources := cfg.AllResources(); resources != nil {
		see(resourcesPlace, resources)
	}
	for s := range cfg.Specs {
		see(s.Kind.String()+" "+s.Path, s.Node)
	}
}

// addPlaces adds the references of a component. A place is its name and the number of the reference.
func addPlaces(found map[string]reference, component string, node *yaml.Node) {
	n := 0
	settings(node, func(_ *yaml.Node, references []reference) {
		for _, r := range references {
			if n++; r.path != "" {
				found[fmt.Sprint(component, " ", n)] = r
			}
		}
	})
}

// ImportedMappings returns the text of all mapping files that a component imports, directly or not.
func ImportedMappings(node *yaml.Node) string {
	var text []byte
	resolved, _ := document.Source{Lookup: os.LookupEnv}.Resolve(node) // the check of the component reports errors
	settings(resolved, func(_ *yaml.Node, references []reference) {
		for _, r := range references {
			if r.language != bloblang {
				continue
			}
			b, _ := collect(r) // Capture reports the error
			for _, f := range b.Files {
				text = append(text, f.Text...)
			}
		}
	})
	return string(text)
}

// redirect replaces each reference in a text for which target returns a path.
func redirect(text string, references []reference, target func(reference) string) string {
	for _, r := range slices.Backward(references) {
		if path := target(r); path != "" && r.path != "" {
			text = text[:r.start] + r.spell(path) + text[r.end:]
		}
	}
	return text
}
