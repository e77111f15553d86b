package benthos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"gopkg.in/yaml.v3"
)

// The linter reports a syntax error in an imported mapping without its file and line. Only the long form of the parser's error has them.

var (
	importStatement = regexp.MustCompile(`\b(from|import)\s+"`)
	importedPlace   = regexp.MustCompile(`\n\n(.+?): line (\d+) char (\d+): `)
)

// placeInImport returns "FILE:LINE: " if a mapping in node has this error in a file that it imports, and else "".
func placeInImport(node *yaml.Node, lint string) string {
	for _, child := range node.Content {
		if place := placeInImport(child, lint); place != "" {
			return place
		}
	}
	if !importStatement.MatchString(node.Value) {
		return ""
	}
	_, err := bloblang.Parse(node.Value)
	fault, is := errors.AsType[*bloblang.ParseError](err)
	if !is || fault.Error() != lint {
		return ""
	}
	file, place := "", ""
	for _, match := range importedPlace.FindAllStringSubmatch(fault.ErrorMultiline(), -1) { // each file imports the next
		file = files{dir: filepath.Dir(file)}.at(match[1])
		line, _ := strconv.Atoi(match[2])
		column, _ := strconv.Atoi(match[3])
		place = fmt.Sprintf("%s:%d: ", file, trueLine(file, line, column))
	}
	return place
}

// trueLine corrects a position of the parser, which counts characters up to the error, but bytes in the lines before it (v4.60.0).
func trueLine(file string, line, column int) int {
	text, err := os.ReadFile(file)
	lines, characters := strings.SplitAfter(string(text), "\n"), []rune(string(text))
	if err != nil || line > len(lines) {
		return line
	}
	offset := len(strings.Join(lines[:line-1], "")) + column - 1
	return 1 + strings.Count(string(characters[:min(offset, len(characters))]), "\n")
}
