package spec

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/internal/configerr"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/internal/textfile"
)

const (
	// maxFileSize is far above what people write, and low enough that reading it takes no time.
	maxFileSize = 4 << 20
	// maxFaults limits how many errors are listed.
	maxFaults = 50
)

// ImportMark is in the first comment of a file that import has written.
const ImportMark = "by bootstrap import."

// Load reads an adapter file. The error joins all its errors, each as "file:line: key: what, and what is allowed there". The settings of
// components are left to Check. Load returns a Config beside an error, too, so that Check can add its errors and all are shown at once. The
// Config is nil if the file, or that of a channel, cannot be read, is too large, or is not YAML at all.
func Load(file string) (*Config, error) { return LoadWith(file) }

// LoadWith is Load with included files that are not on disk.
func LoadWith(file string, included ...Source) (*Config, error) {
	text, err := readAdapter(file)
	if err != nil {
		return nil, err
	}
	return parse(file, text, included...)
}

func readAdapter(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("adapter file: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return nil, fmt.Errorf("adapter file %s: %w", file, err)
	}
	return text, nil
}

func parse(file string, text []byte, included ...Source) (*Config, error) {
	return LoadGenerated(file, text, nil, included...)
}

// LoadGenerated is Load for a text that was generated from file. lines maps its lines to those of the file, which errors then name.
// included are files that are not on disk.
func LoadGenerated(file string, text []byte, lines map[int]int, included ...Source) (*Config, error) {
	return LoadGeneratedOverriding(file, text, lines, nil, included...)
}

// LoadGeneratedOverriding is LoadGenerated with other values for the variables of its files.
func LoadGeneratedOverriding(file string, text []byte, lines map[int]int, values Variables, included ...Source) (*Config, error) {
	return parseWith(file, text, lines, values, filesOnDisk(file, included...))
}

// filesOnDisk returns those that an adapter file may include. The sources take the place of the files with their names.
func filesOnDisk(file string, included ...Source) files {
	read := func(name, path string) ([]byte, error) {
		if i := slices.IndexFunc(included, func(s Source) bool { return s.Path == name }); i >= 0 {
			return included[i].Text, nil
		}
		return ReadIncluded(path)
	}
	match := func(pattern string) ([]string, error) { return IncludedFiles(file, pattern) }
	return files{read, match}
}

func renumber(n *yaml.Node, lines map[int]int) {
	if line, found := lines[n.Line]; found {
		n.Line = line
	}
	for _, child := range n.Content {
		renumber(child, lines)
	}
}

// parseWith is LoadGenerated with values that replace those of the files of variables, and the files that it may include.
func parseWith(file string, text []byte, lines map[int]int, overrides Variables, others files) (*Config, error) {
	if len(text) > maxFileSize {
		return nil, fmt.Errorf("%s:1: the file has more than %d bytes", file, maxFileSize)
	}
	if bytes.HasPrefix(bytes.TrimLeft(text, "\uFEFF \t\r\n"), []byte("<")) { // no YAML of ours begins so
		return nil, fmt.Errorf("%s:1: this is XML; convert it with bootstrap import", file)
	}
	decoded, err := textfile.UTF8(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	root, err := document(file, decoded)
	if err != nil {
		return nil, withoutSecrets(err, string(decoded))
	}
	r := &reader{file: file, texts: []string{string(decoded)}, files: others, sources: []Source{{Path: file, Text: text}}}
	if lines == nil {
		r.keepDocument(file, text, root)
	}
	renumber(root, lines)
	if root = r.expand(root); r.tooLarge {
		return nil, r.hidden(r.err())
	}
	if err := r.includeChannels(root); err != nil {
		return nil, withoutSecrets(err, r.texts...)
	}
	shared := r.insertShared(root)
	if r.tooLarge {
		return nil, r.hidden(r.err())
	}
	expanded := len(r.faults) == 0
	r.applyVariableFiles(root, overrides)
	cfg := r.config(root)
	if r.tooLarge { // by a Benthos file
		return nil, r.hidden(r.err())
	}
	cfg.shared = shared
	r.reportQuotes()
	if expanded {
		cfg.Tree = root
	}
	sum := sha256.Sum256(text)
	if len(r.included) > 0 {
		sum = sha256.Sum256(append(sum[:], strings.Join(r.included, " ")...))
	}
	cfg.File, cfg.Digest, cfg.Warnings = file, hex.EncodeToString(sum[:]), r.warnings
	cfg.FileDigest, cfg.Imported = cfg.Digest, strings.Contains(r.texts[0], ImportMark)
	r.addResources(cfg)
	cfg.Secrets, cfg.Sources = r.secrets, r.sources
	cfg.variables = r.variables
	for _, w := range cfg.workflows() {
		if w.Incomplete != nil {
			w.Incomplete = r.hidden(w.Incomplete)
		}
	}
	return cfg, r.hidden(r.err())
}

// hidden returns an error without the secrets of the files that were read.
func (r *reader) hidden(err error) error {
	var secrets redact.Secrets
	secrets.Add(r.secrets...)
	return secrets.Error(withoutSecrets(err, r.texts...))
}

// yamlLine finds the line in an error of the YAML parser, which has it in the text only.
var yamlLine = regexp.MustCompile(`^yaml: (?:line (\d+): )?(.*)`)

// document returns the one YAML document in text.
func document(file string, text []byte) (*yaml.Node, error) {
	root, err := parseDocument(file, text)
	if err == nil {
		return root, nil
	}
	// Within { } and [ ] YAML takes the brace of ${NAME:default} for one of its own.
	if marked := markVariables(text); marked != nil {
		if root, failed := parseDocument(file, marked); failed == nil {
			unmarkVariables(root)
			return root, nil
		}
	}
	return nil, err
}

// inFlow finds a variable where a value of a mapping or a list begins.
var inFlow = regexp.MustCompile(`[:\[,][ \t]*(\$\{[0-9A-Za-z_.]+(?::[^}"\n]*)?(?:\|[0-9A-Za-z]+)?\})[ \t]*[,}\]\n]?`)

// markedVariable is the tag of variables that markVariables has put in quotes.
const markedVariable = "!variable"

// markVariables puts the variables that are the whole of a value within { } or [ ] into quotes; nil if there are none.
func markVariables(text []byte) []byte {
	var out []byte
	rest := text
	for {
		at := inFlow.FindSubmatchIndex(rest)
		if at == nil {
			break
		}
		begin, end := at[2], at[3]
		out = append(out, rest[:begin]...)
		if last := rest[at[1]-1]; bytes.IndexByte([]byte(",}]"), last) >= 0 && at[1] > end {
			out = fmt.Appendf(out, "%s %q", markedVariable, rest[begin:end])
		} else {
			out = append(out, rest[begin:end]...)
		}
		rest = rest[end:]
	}
	if out == nil {
		return nil
	}
	return append(out, rest...)
}

// unmarkVariables undoes markVariables in the parsed tree.
func unmarkVariables(n *yaml.Node) {
	if n.Tag == markedVariable {
		n.Tag, n.Style = "!!str", 0
	}
	for _, child := range n.Content {
		unmarkVariables(child)
	}
}

var errEmptyFile = errors.New("the file is empty")

func parseDocument(file string, text []byte) (*yaml.Node, error) {
	var doc, second yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(text))
	err := d.Decode(&doc)
	if errors.Is(err, io.EOF) || err == nil && len(doc.Content) == 0 {
		return nil, fmt.Errorf("%s:1: adapter: %w; want a mapping with the key adapter", file, errEmptyFile)
	}
	if err == nil {
		err = d.Decode(&second)
		if errors.Is(err, io.EOF) {
			return doc.Content[0], nil
		}
	}
	if err == nil {
		return nil, fmt.Errorf("%s:%d: a second YAML document begins; want one document", file, second.Line)
	}
	m := yamlLine.FindStringSubmatch(err.Error())
	if m == nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if m[1] != "" {
		m[1] = strconv.Itoa(brokenAt(text, err.Error()))
	}
	place := file
	if m[1] != "" {
		place += ":" + m[1]
	}
	return nil, fmt.Errorf("%s: this is not YAML: %s%s", place, m[2], usualCause(string(text), m[1], m[2]))
}

// brokenAt returns the line that causes a parser error. The error itself names the start of the block, which may be many lines above. The
// result is the first line whose inclusion makes the error appear.
func brokenAt(text []byte, fault string) int {
	lines := bytes.SplitAfter(text, []byte("\n"))
	return 1 + sort.Search(len(lines)-1, func(i int) bool {
		var part yaml.Node
		err := yaml.Unmarshal(bytes.Join(lines[:i+1], nil), &part)
		return err != nil && err.Error() == fault
	})
}

// reader reads the tree of an adapter file and gathers faults.
type reader struct {
	file   string
	faults []error
	more   int
	// tooLarge is set once aliases or shared definitions exceed their limits. Later errors are not reported.
	tooLarge bool
	// unknownValue are settings whose variable has no value, which has been reported.
	unknownValue []*yaml.Node
	// unset counts the variables without a value, and variables has those of the files.
	unset     int
	variables Variables
	// allResources is resources with those that leaveToCheck has left out.
	allResources []*yaml.Node
	// incomplete has the components with a use that has failed, which has been reported.
	incomplete map[*yaml.Node]bool
	// included has the digests of the other files. resources and http are the sections of Benthos files that count for the whole adapter.
	included  []string
	resources []*yaml.Node
	http      *yaml.Node
	warnings  []warning.Warning
	quoted    quotedVariables
	// texts are the files that were read. secrets are the credentials that variables have put into the Benthos files.
	texts, secrets []string
	// files are those that can be included, and sources has each file that was read once.
	files    files
	sources  []Source
	includes includes
}

func (r *reader) fault(at *yaml.Node, key, format string, args ...any) {
	r.report(at, key, configerr.CauseOf(args...), fmt.Sprintf(format, args...))
}

// wrongKey is fault for a key that is unknown, misplaced or missing.
func (r *reader) wrongKey(at *yaml.Node, key, format string, args ...any) {
	r.report(at, key, configerr.Cause{Kind: configerr.Structure}, fmt.Sprintf(format, args...))
}

func (r *reader) report(at *yaml.Node, key string, cause configerr.Cause, text string) {
	if r.tooLarge || slices.Contains(r.unknownValue, at) || r.incomplete[at] {
		return
	}
	if len(r.faults) == maxFaults {
		r.more++
		return
	}
	line := 1
	if at != nil && at.Line > 0 {
		line = at.Line
	}
	cause.Option = key
	r.faults = append(r.faults, configerr.At(r.file, line, "%s: %s%s", key, text, r.origin(at)).Because(cause))
}

func (r *reader) err() error {
	if r.more > 0 {
		r.faults = append(r.faults, fmt.Errorf("%s: and %d more errors", r.file, r.more))
	}
	return errors.Join(r.faults...)
}
