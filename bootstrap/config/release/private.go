package release

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/understudy-ha/understudy/bootstrap/internal/privatefile"
	"github.com/understudy-ha/understudy/internal/redact"
)

var (
	// locationName and locationValue match the variables that an operator needs to see in an error.
	locationName = regexp.MustCompile(`(?i)(?:file|dir|directory|folder|box|path|ur[il]|host|server|address|name|topic|queue|subject|stream|table|` +
		`database|bucket|region|zone|size)s?$`)
	locationValue = regexp.MustCompile(`^(?:[\w:+]+://|\.*/[\w./-]*$|[\w.-]+:\d+$)|\$\{`)
)

// nodeFiles returns what mappings read from the node instead of the release.
func (l *Loaded) nodeFiles() (found []reference) {
	referred := l.Referred()
	add := func(r reference) {
		if _, copied := referred[filepath.Clean(r.path)]; r.language == local || r.language == table && !copied {
			found = append(found, r)
		}
	}
	for _, r := range l.references {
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
	words := sync.OnceValue(l.vocabulary) // most releases have no private file
	isPublic := func(value string) bool { return words().has(value) }
	for _, r := range l.nodeFiles() {
		values = append(values, privatefile.ValuesOf(r.path, isPublic)...)
	}
	for _, f := range l.privateFiles() {
		if f.Language == table {
			values = append(values, privatefile.Values(string(f.Text), isPublic)...)
		}
	}
	for _, b := range l.bundles {
		for _, f := range b.Files {
			if f.Language != table && isShown(f.Text) {
				values = append(values, redact.InLiterals(string(f.Text))...)
			}
		}
	}
	for file, variables := range variablesByFile(l.Config) {
		if !filepath.IsAbs(file) {
			file = filepath.Join(filepath.Dir(l.Config.File), file)
		}
		info, err := os.Stat(file)
		for name, value := range variables {
			values = append(values, redact.InSetting(name, value)...)
			if err == nil && privatefile.Is(info) && mayBeSecret(name, value) && !isPublic(value) {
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
	return v[value] && privatefile.IsPlain(value)
}

func mayBeSecret(name, value string) bool {
	_, noDuration := time.ParseDuration(value)
	return len(value) >= privatefile.MinField && noDuration != nil && !locationName.MatchString(name) && !locationValue.MatchString(value)
}
