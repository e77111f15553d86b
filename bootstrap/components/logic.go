package components

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
)

// liveData matches a call of file with anything but one fixed name, and a Date of JavaScript.
var liveData = regexp.MustCompile(`\bfile(_rel)?\(\s*([^\s"]|"[^"]*"\s*[^\s)])|\bDate\s*\(|\bnew Date\b`)

// logic returns Logic and ReadsLiveData of ports.Inspection for a configuration.
func (f *fileDigests) logic(node *yaml.Node, selfContained bool) (text string, readsLiveData bool) {
	l := logicReader{dir: f.dir, selfContained: selfContained, files: fileNames(node), seen: map[string]bool{}}
	l.addNode(adapterfile.Identifying(node))
	slices.Sort(l.texts) // the order of options means nothing
	return strings.Join(l.texts, "\x00"), l.readsLiveData
}

// logicReader collects the values of a configuration and the contents of its files.
type logicReader struct {
	dir           string
	selfContained bool
	// files are the names of files in the configuration, and seen the paths that have been read.
	files, texts []string
	seen         map[string]bool
	// readsLiveData is set once a text has matched liveData.
	readsLiveData bool
}

func (l *logicReader) addNode(node *yaml.Node) {
	for _, child := range node.Content {
		l.addNode(child)
	}
	switch name := strings.TrimPrefix(node.Value, "file://"); {
	case benthos.WasNull(node) && l.selfContained: // stored routes have an empty text for it
		l.addText(l.dir, "")
	case node.Kind != yaml.ScalarNode:
	case !l.selfContained:
		l.addReferences(l.dir, node.Value)
	case slices.Contains(l.files, name):
		l.addFile(l.dir, name)
	default:
		l.addText(l.dir, steptree.WrittenValue(node))
	}
}

func (l *logicReader) addText(dir, text string) {
	mayMatch := strings.Contains(text, "file") || strings.Contains(text, "Date") // the search is slow
	if mayMatch && liveData.MatchString(text) {
		l.readsLiveData = true
	}
	if mappedIn(text) == nil {
		l.texts = append(l.texts, text)
		return
	}
	l.texts = append(l.texts, mapped.ReplaceAllString(text, ""))
	l.addReferences(dir, text)
}

// addReferences adds the files that a mapping in dir names.
func (l *logicReader) addReferences(dir, text string) {
	for _, match := range mappedIn(text) {
		switch how, _, _ := strings.Cut(match[0], `"`); {
		case !strings.Contains(how, "file"):
			l.addFile(dir, match[1])
		case !l.selfContained: // it may be a password
		case strings.Contains(how, "file_rel"):
			l.addFile(dir, match[1])
		default:
			l.addFile(l.dir, match[1])
		}
	}
}

func (l *logicReader) addFile(dir, name string) {
	if !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() > maxFile || l.seen[name] {
		return
	}
	l.seen[name] = true
	text, _ := os.ReadFile(name) // the component reports an error
	l.addText(filepath.Dir(name), string(text))
}
