package components

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// Components also read files, such as certificates, schemas and mappings. Their content is part of the configuration, so a reload treats a
// workflow as changed if one of its files has changed.

// mapped matches the files that a Bloblang text imports.
var mapped = regexp.MustCompile(`(?:^|[\s;{(=])(?:from|import|file|file_rel)[\s(]+(?:path:\s*)?"([^"\n]+)"`)

// mappedIn returns the matches of mapped. Most texts have none, and the search for them is slow.
func mappedIn(text string) [][]string {
	if !strings.Contains(text, "from") && !strings.Contains(text, "import") && !strings.Contains(text, "file") {
		return nil
	}
	return mapped.FindAllStringSubmatch(text, -1)
}

var (
	// fileCall matches each call that reads a file, and plainFileCall one in which mapped finds the whole name.
	fileCall      = regexp.MustCompile(`\bfile(?:_rel)?\s*\(`)
	plainFileCall = regexp.MustCompile(`(?:^|[\s;{(=])file(?:_rel)?\(\s*(?:path:\s*)?"[^"\n\\]+"\s*[,)]`)
)

// unknownFiles stands among digests for the files whose names cannot be read from a text, such as computed ones.
const unknownFiles = "unknown files\n"

func readsUnknownFiles(text string) bool {
	return strings.Contains(text, "file") && len(fileCall.FindAllStringIndex(text, -1)) > len(plainFileCall.FindAllStringIndex(text, -1))
}

func hasUnknownFiles(node *yaml.Node) bool {
	return node != nil && (readsUnknownFiles(node.Value) || slices.ContainsFunc(node.Content, hasUnknownFiles))
}

// maxDepth limits the nesting of imports in mappings.
const maxDepth = 8

// fileNames returns the file names in a node, as written.
func fileNames(node *yaml.Node) (names []string) {
	for key, value := range document.Pairs(node) {
		name := strings.ReplaceAll(key.Value, "-", "_")
		switch {
		case value.Kind == yaml.ScalarNode && (strings.HasSuffix(name, "_file") || slices.Contains([]string{"file", "schema", "schema_path", "stylesheet"}, name)):
			names = append(names, strings.TrimPrefix(value.Value, "file://"))
		case name == "import_paths", name == "pattern_paths": // folders with .proto files, and the patterns of grok
			for _, item := range value.Content {
				names = append(names, item.Value)
			}
		}
	}
	if node == nil {
		return names
	}
	if node.Kind == yaml.ScalarNode {
		for _, match := range mappedIn(node.Value) {
			names = append(names, match[1])
		}
	}
	for _, child := range node.Content {
		names = append(names, fileNames(child)...)
	}
	return names
}

// fileDigests has the digests of the files that components read. It is safe for concurrent use.
type fileDigests struct {
	dir     string
	mu      sync.Mutex
	digests map[string]string // by name; guarded by mu
}

// namedFiles are the files that a node names.
type namedFiles struct {
	names []string
	// incomplete is set if the node also reads files whose names are computed.
	incomplete bool
}

func filesIn(node *yaml.Node) namedFiles {
	return namedFiles{names: fileNames(node), incomplete: hasUnknownFiles(node)}
}

// contents returns a fingerprint of the files that a node names.
func (f *fileDigests) contents(node *yaml.Node) string { return f.digestsOf(filesIn(node)) }

func (f *fileDigests) digestsOf(files namedFiles) string {
	var all strings.Builder
	for _, name := range files.names {
		all.WriteString(f.content(name, maxDepth))
	}
	if files.incomplete {
		all.WriteString(unknownFiles)
	}
	return all.String()
}

// content returns the digest of a file from this factory's first read, because its components were built from that version.
func (f *fileDigests) content(name string, depth int) string {
	if name == "" || depth == 0 {
		return ""
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(f.dir, name)
	}
	f.mu.Lock()
	digest, known := f.digests[name]
	f.mu.Unlock()
	if known {
		return digest
	}
	digest = f.digest(name, depth)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.digests == nil {
		f.digests = map[string]string{}
	}
	f.digests[name] = digest
	return digest
}

func (f *fileDigests) digest(name string, depth int) string {
	info, err := os.Stat(name)
	if err != nil {
		return "" // the component says what is missing
	}
	if info.IsDir() {
		return f.readFolder(name, depth)
	}
	if !info.Mode().IsRegular() || info.Size() > maxFile {
		return ""
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(text)
	digest := name + " " + hex.EncodeToString(sum[:]) + "\n"
	if readsUnknownFiles(string(text)) {
		digest += unknownFiles
	}
	for _, match := range mappedIn(string(text)) {
		digest += f.content(match[1], depth-1)
		if dir, err := filepath.Abs(filepath.Dir(name)); err == nil && !filepath.IsAbs(match[1]) { // an import starts at the importing file
			digest += f.content(filepath.Join(dir, match[1]), depth-1)
		}
	}
	return digest
}

// maxFile is the size of the largest file that is hashed. No certificate, schema or mapping is larger.
const maxFile = 16 << 20

func (f *fileDigests) readFolder(name string, depth int) string {
	var all []string
	err := filepath.WalkDir(name, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(path) != ".proto" {
			return err
		}
		if all = append(all, f.content(path, depth-1)); len(all) > maxFolder {
			return errors.New("too many")
		}
		return nil
	})
	if err != nil {
		return ""
	}
	slices.Sort(all)
	return strings.Join(all, "")
}

// maxFolder is how many files of a folder are looked at.
const maxFolder = 1000
