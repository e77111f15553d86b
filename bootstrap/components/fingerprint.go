package components

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
)

// fingerprint is a digest of everything that the analysis of a workflow reads: its settings, its variables and files, the on-errors above it
// and the resources. Its lines in the file do not count.
type fingerprint [sha256.Size]byte

// fingerprintText is the input of a fingerprint.
type fingerprintText []byte

func (t *fingerprintText) add(texts ...string) {
	for _, text := range texts {
		*t = append(binary.AppendUvarint(*t, uint64(len(text))), text...)
	}
}

// addFiles adds the digests of files. If they are incomplete, the fingerprint equals no other, so each factory repeats the analysis.
func (t *fingerprintText) addFiles(digests string) {
	if strings.Contains(digests, unknownFiles) {
		digests = rand.Text()
	}
	t.add(digests)
}

// addNode adds a node, which may be nil. A negative column is a mark, such as that of a Benthos file.
func (t *fingerprintText) addNode(node *yaml.Node) {
	if node == nil {
		*t = append(*t, 0)
		return
	}
	*t = append(*t, 1, byte(node.Kind), byte(node.Style), byte(min(node.Column, 0)))
	t.add(node.Tag, node.Value)
	*t = binary.AppendUvarint(*t, uint64(len(node.Content)))
	for _, child := range node.Content {
		t.addNode(child)
	}
}

// fingerprintOf returns that of some texts and nodes.
func fingerprintOf(texts []string, nodes ...*yaml.Node) fingerprint {
	text := make(fingerprintText, 0, 512)
	text.add(texts...)
	for _, node := range nodes {
		text.addNode(node)
	}
	return sha256.Sum256(text)
}

// commonFingerprint covers what all workflows of a file share. resources are resolved.
func (a *analyzer) commonFingerprint(options *Options, resources *yaml.Node) fingerprint {
	text := fingerprintText(fmt.Appendln(nil, options.Mux != nil, options.MemoryLimit, options.MaxMirrored))
	text.add(options.Dir, options.StateDir, a.servers.settings)
	text.addFiles(a.files.contents(resources))
	text.addNode(resources)
	return sha256.Sum256(text)
}

// fingerprint returns that of a workflow's components and the on-errors above it. There is none if one of them has an error in its variables
// or its structure, or is not built in: the check of such a type may read anything.
func (a *analyzer) fingerprint(common fingerprint, specs ...[]ports.Spec) (_ fingerprint, has bool) {
	text := fingerprintText(common[:])
	for _, spec := range slices.Concat(specs...) {
		t := a.tree(spec)
		if len(t.faults) > 0 || a.hasExternal(t.Step) {
			return fingerprint{}, false
		}
		settings := a.settingsOf(spec, t.Step)
		text = fmt.Appendln(append(text, settings.digest[:]...), spec.Marked)
		for _, name := range settings.optionFiles {
			text.add(a.files.content(name, 1))
		}
		text.addFiles(a.files.digestsOf(settings.files))
		a.addWorkflowSettings(&text, spec)
	}
	return sha256.Sum256(text), true
}

// stepSettings is the part of a fingerprint that a component has without reading its files.
type stepSettings struct {
	digest fingerprint
	// optionFiles are the values of the options of the type file.
	optionFiles []string
	files       namedFiles
}

// settingsOf derives the settings once for each tree.
func (a *analyzer) settingsOf(spec ports.Spec, root *steptree.Step) *stepSettings {
	if known, found := a.settings.Load(root); found {
		settings, _ := known.(*stepSettings)
		return settings
	}
	flags := fmt.Sprintln(spec.Kind, spec.Repeats, spec.NeedsID, spec.Errors, spec.Accepted, spec.AllNodes, spec.Previous != nil, spec.Later != nil)
	settings := &stepSettings{digest: fingerprintOf([]string{spec.Path, spec.Type, spec.File, flags}, spec.Node, root.Node), files: filesIn(root.Node)}
	for s := range root.All {
		if s.Definition != nil {
			settings.optionFiles = append(settings.optionFiles, optionFileNames(a.options(s))...)
		}
	}
	a.settings.Store(root, settings)
	return settings
}

// addWorkflowSettings adds the expressions that a consumer has from its workflow.
func (a *analyzer) addWorkflowSettings(text *fingerprintText, spec ports.Spec) {
	settings := []*yaml.Node{spec.MessageID, spec.Track, spec.OrderBy}
	if c := spec.Changes; c != nil {
		settings = append(settings, c.Key, c.Compare)
		text.add(fmt.Sprint(c.MaxRemoved))
	}
	for _, written := range settings {
		text.addNode(written)
		if written != nil {
			resolved, faults := a.source(spec.File).Resolve(written)
			text.addNode(resolved)
			text.addFiles(a.files.contents(resolved))
			text.add(fmt.Sprint(len(faults)))
		}
	}
}
