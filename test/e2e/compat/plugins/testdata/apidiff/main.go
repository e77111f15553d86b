// Command apidiff prints the incompatible changes of the Go API of packages, by golang.org/x/exp/apidiff. The command of that name
// checks all dependencies anew for each package; this one reads what the compiler has written.
//
//	apidiff OLD NEW PACKAGE...
//
// OLD and NEW are files with a line for each package and its dependencies: import path = file of export data, as go list -export
// tells them. It is a module of its own, so that the tool has its own versions.
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"strings"

	"golang.org/x/exp/apidiff"
)

func main() {
	before, after := open(os.Args[1]), open(os.Args[2])
	for _, path := range os.Args[3:] {
		for _, change := range apidiff.Changes(load(before, path), load(after, path)).Changes {
			if !change.Compatible {
				fmt.Printf("%s: %s\n", path, change.Message)
			}
		}
	}
}

func open(list string) types.Importer {
	text, err := os.ReadFile(list)
	check(err)
	files := map[string]string{}
	for line := range strings.Lines(string(text)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

func load(from types.Importer, path string) *types.Package {
	p, err := from.Import(path)
	check(err)
	return p
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(1)
	}
}
