package release

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/internal/textfile"
)

// A value can be secret because of the file that it comes from, whatever it is called and however it looks.

const (
	// maxSecretFile is the size above which a file is taken for data.
	maxSecretFile = 64 << 10
	// minField is the length from which a piece of a line, or a variable, is hidden. Shorter ones are ordinary words and numbers.
	minField = 6
)

var (
	field = regexp.MustCompile(`[^\s,;:"'<>]+`)
	// markup matches the names in a line of a properties file or of XML.
	markup = regexp.MustCompile(`[\w.-]+\s*=|</?[\w:.-]+`)
	// plainValue matches a short word, a short or decimal number, and a date.
	plainValue = regexp.MustCompile(`^(?:\pL\p{Ll}{0,9}|\p{Lu}{1,10}|\d{1,5}|-?\d+[.,]\d+|\d{4}-\d\d-\d\d(?:T[\d:.+Z-]+)?)$`)
	// locationName and locationValue match the variables that an operator needs to see in an error.
	locationName = regexp.MustCompile(`(?i)(?:file|dir|directory|folder|box|path|ur[il]|host|server|address|name|topic|queue|subject|stream|table|` +
		`database|bucket|region|zone|size)s?$`)
	locationValue = regexp.MustCompile(`^(?:[\w:+]+://|\.*/[\w./-]*$|[\w.-]+:\d+$)|\$\{`)
)

// isPrivate reports whether only the owner of a file can read it. On Windows that holds for a user's whole profile, and so means nothing.
func isPrivate(info fs.FileInfo) bool {
	return runtime.GOOS != "windows" && textfile.CheckPrivate(info, info.Name()) == nil
}

// nodeFiles returns what mappings read from the node instead of the release.
func (l *Loaded) nodeFiles() (found []reference) {
	referred := l.Referred()
	add := func(r reference) {
		if _, copied := referred[filepath.Clean(r.path)]; r.language == local || r.language == table && !copied {
			found = append(found, r)
		}
	}
	for _, r := range roots(l.Config) {
		add(r)
	}
	for root, b := range l.bundles {
		for _, f := range b.Files {
			if f.Language != bloblang {
				continue
			}
			for _, r := range bloblangReferences(string(f.Text)) {
				if r.relative {
					r.path = b.original(root, path.Join(path.Dir(f.Name), r.path))
				} else if _, linked := b.Links[r.path]; linked {
					continue
				}
				add(r)
			}
		}
	}
	return found
}

// privateFiles returns the private files of the release by their original paths.
func (l *Loaded) privateFiles() map[string]file {
	files := map[string]file{}
	for root, b := range l.bundles {
		for _, f := range b.Files {
			if f.Private {
				files[b.original(root, f.Name)] = f
			}
		}
	}
	return files
}

// PrivateNotices returns a warning for each private file that the release copies. Unless all is set, they are limited to tables.
func (l *Loaded) PrivateNotices(all bool) (notices []string) {
	for name, f := range l.privateFiles() {
		notice := fmt.Sprintf("only its owner can read %s, but the release copies it to backups and other nodes; if it has no secret, chmod g+r it", name)
		if f.Language == table {
			notices = append(notices, notice+"; otherwise read it with no_cache: true, which keeps it on this node")
		} else if all {
			notices = append(notices, notice)
		}
	}
	slices.Sort(notices)
	return notices
}

// privateValues returns spec.Snapshot.PrivateValues.
func (l *Loaded) privateValues() (values []string) {
	public := l.vocabulary()
	for _, r := range l.nodeFiles() {
		values = append(values, secretsOf(r.path, public)...)
	}
	for _, f := range l.privateFiles() {
		if f.Language == table && len(f.Text) <= maxSecretFile {
			values = append(values, slices.DeleteFunc(valuesIn(string(f.Text)), public.has)...)
		}
	}
	for file, variables := range variablesByFile(l.Config) {
		if !filepath.IsAbs(file) {
			file = filepath.Join(filepath.Dir(l.Config.File), file)
		}
		info, err := os.Stat(file)
		for name, value := range variables {
			values = append(values, redact.InSetting(name, value)...)
			if err == nil && isPrivate(info) && mayBeSecret(name, value) && !public.has(value) {
				values = append(values, value)
			}
		}
	}
	return values
}

// vocabulary has the words of an adapter file and its mappings.
type vocabulary map[string]bool

func (l *Loaded) vocabulary() vocabulary {
	files, words := slices.Clone(l.Sources), vocabulary{}
	for _, b := range l.Bundles {
		for _, f := range b.Files {
			if f.Language == bloblang {
				files = append(files, f)
			}
		}
	}
	for _, f := range files {
		for word := range strings.FieldsFuncSeq(string(f.Text), func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Digit) }) {
			words[word] = true
		}
	}
	return words
}

// has reports whether a value is a plain word of the release, such as the name of a workflow or a column. Hiding it would only garble texts.
func (v vocabulary) has(value string) bool {
	value = strings.TrimSpace(value)
	return v[value] && plainValue.MatchString(value)
}

func mayBeSecret(name, value string) bool {
	_, noDuration := time.ParseDuration(value)
	return len(value) >= minField && noDuration != nil && !locationName.MatchString(name) && !locationValue.MatchString(value)
}

// secretsOf reads a file of the node. One that others can read may be a template or a setting, so it counts only if it could be a key.
func secretsOf(name string, public vocabulary) []string {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxSecretFile {
		return nil
	}
	content, _ := os.ReadFile(name) // the mapping reports the error
	text := strings.TrimSpace(string(content))
	switch {
	case hasCredentials(name, content):
		return valuesIn(text)
	case isPrivate(info), !strings.ContainsAny(text, " \n<{") && !plainValue.MatchString(text):
		return slices.DeleteFunc(valuesIn(text), public.has)
	}
	return nil
}

// valuesIn returns a text, and the values that a mapping may take from it.
func valuesIn(text string) []string {
	values := []string{text, base64.StdEncoding.EncodeToString([]byte(text))}
	var tree yaml.Node
	if yaml.Unmarshal([]byte(text), &tree) == nil && len(tree.Content) == 1 && tree.Content[0].Kind != yaml.ScalarNode {
		visit(&tree, "", "root", func(_, key string, n *yaml.Node) {
			if key != "" && n.Tag != "!!null" {
				values = append(values, n.Value)
			}
		})
		return values
	}
	for line := range strings.Lines(text) {
		_, value, _ := strings.Cut(line, "=")
		fields := field.FindAllString(markup.ReplaceAllString(line, " "), -1)
		values = append(append(values, line, value), slices.DeleteFunc(fields, func(f string) bool { return len(f) < minField })...)
	}
	return values
}
