package plugins_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/compat/released"
)

const module = "github.com/understudy-ha/understudy"

// run runs a program in a folder and returns its output.
func run(t *testing.T, dir string, words ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s in %s: %v\n%s%s", strings.Join(words, " "), dir, err, out, stderr.String())
	}
	return string(out)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// exports compiles packages of a build. It returns a line "import path=file of export data" for each of them and their dependencies.
func exports(t *testing.T, build released.Build, paths []string) string {
	t.Helper()
	return run(t, build.Source, append([]string{"go", "list", "-trimpath", "-export", "-deps", "-f", "{{.ImportPath}}={{.Export}}"}, paths...)...)
}

// importerOf imports the packages in a result of exports.
func importerOf(list string) types.Importer {
	files := map[string]string{}
	for line := range strings.Lines(list) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

// load imports some of the packages in a result of exports.
func load(t *testing.T, list string, paths []string) (packages []*types.Package) {
	t.Helper()
	from := importerOf(list)
	for _, path := range paths {
		p, err := from.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	return packages
}

// typeCheck checks the source files of one package against the packages of a build. It returns each error with its line of source.
func typeCheck(t *testing.T, against released.Build, sources ...string) (problems []string) {
	t.Helper()
	positions, lines := token.NewFileSet(), map[string][]string{}
	var files []*ast.File
	var imports []string
	for i, source := range sources {
		name := strconv.Itoa(i)
		file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatalf("%v\n%s", err, source)
		}
		files, lines[name] = append(files, file), strings.Split(source, "\n")
		for _, spec := range file.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, `"`))
		}
	}
	config := types.Config{Importer: importerOf(exports(t, against, imports)), Error: func(err error) {
		var problem types.Error
		if !errors.As(err, &problem) {
			t.Error(err)
			return
		}
		at := positions.Position(problem.Pos)
		problems = append(problems, fmt.Sprintf("%s: %s", strings.TrimSpace(lines[at.Filename][at.Line-1]), problem.Msg))
	}}
	_, _ = config.Check("program", positions, files, nil) // config.Error has had every error
	return problems
}
