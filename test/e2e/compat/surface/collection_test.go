package surface_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/test/e2e/compat/released"
)

// collection is the configuration that the released version comes with: in its examples, its documentation and its own tests. Not all
// of it is right; the released binary says what is.
type collection struct {
	// weaves, adapters and ehcaches are whole files.
	weaves, adapters, ehcaches []string
	// values are those of each property that are written anywhere.
	values map[string][]string
}

// collect reads the whole source of the released version.
func collect(t *testing.T, old released.Build) collection {
	t.Helper()
	c := collection{values: map[string][]string{}}
	known := documentedKeys(t, old)
	err := filepath.WalkDir(old.Source, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (path == old.Dist || entry.Name() == "gen") {
			return fs.SkipDir
		}
		switch filepath.Ext(path) {
		case ".go":
			if !strings.HasSuffix(path, "_test.go") {
				return nil
			}
			return eachText(path, func(text, next string) {
				c.add(text, known)
				if known[text] { // a key, and beside it a value
					c.addValue(text, next)
				}
			})
		case ".md", ".yaml", ".xml", ".properties":
			text, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			for block := range blocks(string(text), filepath.Ext(path) == ".md") {
				c.add(block, known)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, files := range []*[]string{&c.weaves, &c.adapters, &c.ehcaches} {
		slices.Sort(*files)
		*files = slices.Compact(*files)
	}
	return c
}

// eachText calls found with each text of a Go file, and the one that follows it in the same list of arguments, elements, or pair.
func eachText(path string, found func(text, next string)) error {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	list := func(expressions ...ast.Expr) {
		for i, expression := range expressions {
			next := ""
			if i+1 < len(expressions) {
				next, _ = constant(expressions[i+1])
			}
			if text, ok := constant(expression); ok {
				found(text, next)
			}
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.CallExpr:
			list(node.Args...)
		case *ast.CompositeLit:
			list(node.Elts...)
		case *ast.KeyValueExpr:
			list(node.Key, node.Value)
		case *ast.ValueSpec:
			list(node.Values...)
		case *ast.AssignStmt:
			list(node.Rhs...)
		}
		return true
	})
	return nil
}

// constant is the value of a text, also of several with + between them.
func constant(expression ast.Expr) (string, bool) {
	switch e := expression.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, e.Kind == token.STRING && err == nil
	case *ast.BinaryExpr:
		left, ok1 := constant(e.X)
		right, ok2 := constant(e.Y)
		return left + right, ok1 && ok2
	case *ast.ParenExpr:
		return constant(e.X)
	}
	return "", false
}

var fenced = regexp.MustCompile("(?ms)^```[^\n]*\n(.*?)^```")

// blocks are the fenced and the indented code blocks of a page, or all of another file.
func blocks(text string, page bool) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		if !page {
			yield(text)
			return
		}
		for _, match := range fenced.FindAllStringSubmatch(text, -1) {
			if !yield(match[1]) {
				return
			}
		}
		var block strings.Builder
		for line := range strings.Lines(text + "\nend\n") {
			if code, ok := strings.CutPrefix(line, "    "); ok || strings.TrimSpace(line) == "" {
				block.WriteString(code)
				continue
			}
			if block.Len() > 0 && !yield(block.String()) {
				return
			}
			block.Reset()
		}
	}
}

var (
	setting     = regexp.MustCompile(`(?m)^#?([a-zA-Z][\w.]+)=(.*?)\r?$`)
	propertyRow = regexp.MustCompile("(?m)^\\| `([a-zA-Z][\\w.]+)` \\|")
	narrowing   = regexp.MustCompile(`^<(include|exclude) within="[^%]*/>$`)
	adapterFile = regexp.MustCompile(`(?s)^(?:\s|#[^\n]*\n)*adapter:.*channels:`)
	// elsewhere is an address that is not this machine's. What has one is left out: not even a check shall look for it.
	elsewhere = regexp.MustCompile(`://(?:[^/@\s]*@)?(?:[^l1\[/\s]|1[^2]|l[^o])|\b(s3|brokers):`)
)

// add takes what a text has: a weave file, an adapter file, properties.
func (c *collection) add(text string, known map[string]bool) {
	if strings.Contains(text, "<aspectj") && strings.Contains(text, "<aspect ") {
		c.weaves = append(c.weaves, text)
	} else if narrowing.MatchString(text) {
		c.weaves = append(c.weaves, `<aspectj><aspects><aspect name="AdapterAspect"/><aspect name="WorkflowAspect"/><aspect name="ServiceAspect"/>`+
			`<aspect name="ProducerAspect"/></aspects><weaver>`+text+`</weaver></aspectj>`)
	}
	if strings.Contains(text, "<ehcache") && strings.Contains(text, "</ehcache>") {
		c.ehcaches = append(c.ehcaches, text)
	}
	if adapterFile.MatchString(text) && !elsewhere.MatchString(text) {
		c.adapters = append(c.adapters, strings.ReplaceAll(text, "0.0.0.0", "127.0.0.1"))
	}
	for _, match := range setting.FindAllStringSubmatch(text, -1) {
		if known[match[1]] {
			c.addValue(match[1], match[2])
		}
	}
}

func (c *collection) addValue(key, value string) {
	if !slices.Contains(c.values[key], value) && utf8.ValidString(value) && !strings.ContainsAny(value, "\x00\n%") && !elsewhere.MatchString(value) {
		c.values[key] = append(c.values[key], value)
	}
}

// documentedKeys are the properties of the released version's example and reference, and Interlok's names that it reads.
func documentedKeys(t *testing.T, old released.Build) map[string]bool {
	t.Helper()
	keys := map[string]bool{}
	for _, name := range []string{"bootstrap.properties", "profiler.properties"} {
		text, err := os.ReadFile(filepath.Join(old.Source, "bootstrap", "example", name))
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range setting.FindAllStringSubmatch(string(text), -1) {
			keys[match[1]] = true
		}
	}
	reference, _ := os.ReadFile(filepath.Join(old.Source, "docs", "reference", "configuration.md")) // the first releases have only the example
	for _, match := range propertyRow.FindAllSubmatch(reference, -1) {
		keys[string(match[1])] = true
	}
	if len(keys) < 80 {
		t.Fatalf("only %d properties were found in the example and the reference of the released version", len(keys))
	}
	name := regexp.MustCompile(`^[a-zA-Z][\w.]+$`)
	err := eachText(filepath.Join(old.Source, "bootstrap", "config", "interlok.go"), func(text, _ string) {
		if name.MatchString(text) && !strings.HasSuffix(text, ".") {
			keys[text] = true
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}
