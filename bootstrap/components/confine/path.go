// Package confine keeps text from messages inside the folder that the configuration names: in the path of the file output, in the entry
// names of archives, and in the keys of the file cache.
package confine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/osfile"
	"github.com/understudy-ha/understudy/internal/redact"
)

const (
	expressionStart = "${!"
	// trustField is the option that switches the check off.
	trustField = "trust_path"
	// maxElement and maxPath are the limits of common file systems, in bytes.
	maxElement, maxPath = 255, 4095
)

var (
	envCall = regexp.MustCompile(`\benv\(\s*"([^"]+)"`)
	// fromMetadata matches an expression that begins with metadata, also in the parentheses that a guard puts around it.
	fromMetadata = regexp.MustCompile(`^\$\{![\s(]*(?:@|meta\(|metadata\()`)
	// fromSender matches metadata that senders are known to choose: HTTP headers, parts of a request, and the names in an archive.
	fromSender = regexp.MustCompile(`(?:@"?|\(\s*")(?:[A-Z]|http_server_|archive_filename)`)
	literal    = regexp.MustCompile(`"([^"]*)"`)
)

// TrustField is the option of a component with a Path.
func TrustField() *service.ConfigField {
	return service.NewBoolField(trustField).Default(false).
		Description("Whether expressions in path may give any path, also an absolute one or one with `..`.")
}

// Path is an interpolated path whose expressions cannot lead out of the folder that precedes them.
type Path struct {
	whole *service.InterpolatedString
	// unchecked says that the path has no expression, or is trusted.
	unchecked bool
	// folder is the configured text up to the last separator before the first expression.
	folder string
	// parents is how many ".." elements the configured text has after folder.
	parents int
	// lead is the expression with which the path begins, and leadText its source. lead is nil if the path begins with plain text.
	lead     *service.InterpolatedString
	leadText string
}

// ReadPath reads the options path and trust_path.
func ReadPath(parsed *service.ParsedConfig) (*Path, error) {
	text, err1 := parsed.FieldString("path")
	whole, err2 := parsed.FieldInterpolatedString("path")
	trusted, err3 := parsed.FieldBool(trustField)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	before, _, dynamic := strings.Cut(text, expressionStart)
	p := &Path{whole: whole, unchecked: trusted || !dynamic, folder: before[:strings.LastIndexAny(before, `/\`)+1]}
	p.parents = countParents(text[len(p.folder):])
	p.lead, p.leadText = leadingExpression(text)
	return p, nil
}

// leadingExpression returns the expression with which a text begins, or nil. It ends at the first brace at which it parses.
func leadingExpression(text string) (expression *service.InterpolatedString, source string) {
	if !strings.HasPrefix(text, expressionStart) {
		return nil, ""
	}
	for i, r := range text {
		if r != '}' {
			continue
		}
		if parsed, err := service.NewInterpolatedString(text[:i+1]); err == nil {
			return parsed, text[:i+1]
		}
	}
	return nil, ""
}

// TakesFolderFromMetadata reports whether metadata can make an interpolated path absolute.
func TakesFolderFromMetadata(path string) bool {
	_, source := leadingExpression(path)
	return fromMetadata.MatchString(source) && !fromSender.MatchString(source)
}

// Static reports whether the path is the same for every message.
func (p *Path) Static() bool {
	_, static := p.whole.Static()
	return static
}

// For returns the path for part i of a batch. The error is an ports.ContentError.
func (p *Path) For(batch service.MessageBatch, i int) (string, error) {
	name, err := batch.TryInterpolatedString(i, p.whole)
	if err == nil && !p.unchecked {
		if err = p.check(name, batch, i); err != nil {
			err = fmt.Errorf("%q %w", redact.Shorten(name, redact.MaxName), err)
		}
	}
	if err != nil {
		return "", &ports.ContentError{Err: fmt.Errorf("path: %w", err)}
	}
	return name, nil
}

var errEscapes = errors.New("leads out of its folder; if messages may choose any path, set " + trustField + ": true")

func (p *Path) check(name string, batch service.MessageBatch, i int) error {
	rest := strings.TrimPrefix(name, p.folder)
	if p.lead != nil && (isAbsolute(name) || countParents(name) > p.parents) {
		start, _ := batch.TryInterpolatedString(i, p.lead) // it has just been evaluated as a part of the whole
		root := p.root(start)
		if rest = strings.TrimPrefix(name, root); root == "" && isAbsolute(name) {
			return errEscapes
		}
	}
	parts := elements(rest)
	switch last := parts[len(parts)-1]; {
	case countParents(rest) > p.parents:
		return errEscapes
	case strings.ContainsRune(rest, 0):
		return errors.New("contains a NUL byte")
	case last == "" || last == ".":
		return errors.New("has no file name")
	case len(name) > maxPath || slices.ContainsFunc(parts, func(part string) bool { return len(part) > maxElement }):
		return fmt.Errorf("is too long: a name may have %d bytes, and a path %d", maxElement, maxPath)
	case slices.ContainsFunc(parts, isReserved):
		return errors.New("has a name that this system reserves")
	}
	return nil
}

// root returns the start of the leading expression's value that the configuration has chosen, "" if it has chosen none.
func (p *Path) root(value string) string {
	for _, match := range literal.FindAllStringSubmatch(p.leadText, -1) {
		if len(match[1]) > 1 && strings.HasPrefix(value, match[1]) {
			return match[1][:strings.LastIndexAny(match[1], `/\`)+1]
		}
	}
	for _, match := range envCall.FindAllStringSubmatch(p.leadText, -1) {
		if folder := os.Getenv(match[1]); folder != "" && strings.HasPrefix(value+"/", folder) {
			return value[:min(len(value), len(folder))]
		}
	}
	if isAbsolute(value) && TakesFolderFromMetadata(p.leadText) {
		return value[:min(len(value), len(filepath.VolumeName(value))+1)]
	}
	return ""
}

// elements splits a path at slashes and backslashes: a file may be read, or an archive unpacked, on another system.
func elements(path string) []string { return strings.Split(strings.ReplaceAll(path, `\`, "/"), "/") }

func countParents(path string) (n int) {
	for _, element := range elements(path) {
		if element == ".." {
			n++
		}
	}
	return n
}

// isAbsolute reports whether a path begins at a root or a drive, on any system.
func isAbsolute(path string) bool {
	first := elements(path)[0]
	return path != "" && (first == "" || len(first) == 2 && first[1] == ':') || filepath.VolumeName(path) != ""
}

// isReserved reports whether an element is no ordinary name on this system, such as NUL or C: on Windows.
func isReserved(element string) bool {
	return element != "" && element != ".." && (!filepath.IsLocal(element) || osfile.Reserved(element))
}
