package program

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// The exit codes of xsltproc that a document can cause.
const (
	exitDocumentError = 6
	exitRuntimeError  = 9
	exitTerminated    = 10
)

// maxParameters bounds the parameters of one transformation, which are passed on the command line. Windows allows 32 KiB there.
const maxParameters = 16 << 10

//go:embed inspect.xsl
var inspector []byte

//go:embed load.xsl
var loader []byte

// Stylesheet transforms documents with XSLT 1.0. It is safe for concurrent use.
type Stylesheet struct {
	config Config
	path   string
	// trustPaths allows a document to choose a file for the stylesheet to read.
	trustPaths bool
	halfEven   bool
}

// NewStylesheet checks that xsltproc runs and can compile the stylesheet. Unless trustPaths is set, it refuses a stylesheet through
// which a document could choose a file to read.
func NewStylesheet(ctx context.Context, config Config, file string, trustPaths bool) (*Stylesheet, error) {
	path, err := config.prepare(file, "package xsltproc or libxslt")
	if err != nil {
		return nil, err
	}
	if err := (&Stylesheet{config: config.forCheck(), path: path, trustPaths: trustPaths}).check(ctx); err != nil {
		return nil, fmt.Errorf("cannot use the stylesheet %s: %w", file, err)
	}
	return &Stylesheet{config: config, path: path, trustPaths: trustPaths}, nil
}

// WithHalfEven returns the stylesheet with a format-number that rounds halves to the even digit.
func (s *Stylesheet) WithHalfEven() *Stylesheet {
	changed := *s
	changed.halfEven = true
	return &changed
}

func (s *Stylesheet) run(ctx context.Context, input []byte, args ...string) (result, error) {
	// --huge lifts the limits on depth and text length, which package dom and maxMemory replace.
	return s.config.run(ctx, input, append([]string{"--nonet", "--nowrite", "--nomkdir", "--huge"}, args...)...)
}

func (s *Stylesheet) check(ctx context.Context) error {
	compiled, err := s.run(ctx, nil, s.path) // without a document it only compiles
	if err != nil {
		return err
	}
	inspected, err := s.run(ctx, inspector, "-", s.path)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(inspected.output)) {
		switch kind, text, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case kind == "version" && text >= "2":
			return fmt.Errorf("it declares XSLT %s, but xsltproc implements 1.0; declare version 1.0 if it needs no more, or run another processor with the command service", text)
		case kind == "expression" && !s.trustPaths && choosesFile(text):
			return fmt.Errorf("the expression %.200q lets a document choose a file to read; use a literal file name, or set trust-paths: true", text)
		}
	}
	for _, r := range []result{compiled, inspected} {
		if r.exitCode != 0 {
			return r.failure(s.config.Program)
		}
	}
	return nil
}

var (
	// fixedDocument matches a call of document() with a literal.
	fixedDocument = regexp.MustCompile(`document ?\( ?(?:'[^']*'|"[^"]*") ?\)`)
	// readsFile matches document(), and the extension functions that evaluate a string as an expression.
	readsFile = regexp.MustCompile(`(?:(?:^|[^\w:.-]|(?:^|[^\w:.-])[\d.-]+)document|:(?:evaluate|eval|expression|map)) ?\(`)
)

func choosesFile(expression string) bool {
	return readsFile.MatchString(fixedDocument.ReplaceAllString(expression, "''"))
}

// Transform returns the output of the stylesheet for a document. Parameters are passed as strings.
func (s *Stylesheet) Transform(ctx context.Context, doc *dom.Document, parameters map[string]string) ([]byte, error) {
	args, err := parameterArguments(parameters)
	if err != nil {
		return nil, &DocumentError{err}
	}
	path := s.path
	if s.halfEven {
		copied, err := halfEvenCopy(path)
		if err != nil {
			return nil, fmt.Errorf("cannot copy the stylesheet: %w", err)
		}
		if copied != "" {
			path = copied
			defer func() { _ = os.Remove(copied) }() // the result does not depend on it
		}
	}
	r, err := s.runWithAllFiles(ctx, doc.WithoutDTD(), append(args, path, "-"))
	switch {
	case err != nil:
		return nil, err
	case r.exitCode == 0:
		return r.output, nil
	case r.exitCode == exitDocumentError, r.exitCode == exitRuntimeError, r.exitCode == exitTerminated:
		return nil, documentErrorf("the transformation failed: %s", r.report)
	}
	return nil, r.failure(s.config.Program)
}

// runWithAllFiles runs a transformation, and fails if xsltproc went on without a file. An xsl:message can print text of the document that
// looks like the warning about that, so the warning is confirmed by loading the files without the document.
func (s *Stylesheet) runWithAllFiles(ctx context.Context, input []byte, args []string) (result, error) {
	first, err := s.run(ctx, input, args...)
	if err != nil || first.report.suspect == "" || first.exitCode == exitTerminated {
		return first, err
	}
	if s.trustPaths { // the document may have named the file
		return first, &DocumentError{unloadedError(first.report.suspect)}
	}
	loaded, err := s.run(ctx, loader, "-", s.path)
	switch {
	case err != nil:
		return loaded, err
	case loaded.report.suspect != "":
		return loaded, unloadedError(loaded.report.suspect)
	case loaded.exitCode != 0:
		return loaded, loaded.failure(s.config.Program)
	}
	// The first result may lack a file that has been repaired since.
	second, err := s.run(ctx, input, args...)
	if err == nil && second.report.suspect != "" && second.report.suspect != first.report.suspect {
		err = unloadedError(second.report.suspect)
	}
	return second, err
}

func unloadedError(warning string) error {
	return fmt.Errorf("a file that the stylesheet reads is missing, damaged or not local: %s", warning)
}

func parameterArguments(parameters map[string]string) (args []string, err error) {
	size := 0
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[name]
		if !utf8.ValidString(value) || dom.IndexIllegal(value) >= 0 {
			return nil, fmt.Errorf("the parameter %s is not text that XML can hold", name)
		}
		// An XPath literal has no escapes, and --stringparam refuses a value with both kinds of quotes.
		expression := "concat('" + strings.ReplaceAll(value, "'", `',"'",'`) + "','')"
		args = append(args, "--param", name, expression)
		size += len(name) + len(expression)
	}
	if size > maxParameters {
		return nil, errors.New("the parameters are larger than 16 KiB; put such values into the document")
	}
	return args, nil
}
