// Package release treats an adapter file and the mappings, schemas, stylesheets and scripts that it refers to as one unit.
//
// [Capture] reads a release from the operator's files, which are never written. A [Store] keeps the last releases of a node, and unpacks
// the copies that components read. Files of variables, keys and certificates belong to the node, and are in no release.
package release

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// Release is immutable.
type Release struct {
	// Sources are the adapter file, and the files of channels and of Benthos that it includes.
	Sources []file   `json:"sources"`
	Bundles []bundle `json:"bundles,omitempty"`
	// Places has the index of the bundle for each reference in the adapter.
	Places map[string]int `json:"places,omitempty"`
}

// Loaded is a release, parsed with the variables of this node.
type Loaded struct {
	*Release
	Config *spec.Config
	// Outside are warnings about files that Capture had to leave out.
	Outside []string
	// Lacks is set if Capture has not found a file that the adapter refers to.
	Lacks bool
	// read has the digests of the files that Capture has read from the node, by their absolute paths. completed is set by Complete.
	read      map[string]string
	completed bool
	// folders has pairs of an unpacked folder and its original.
	folders []string
	// references are the roots of Config.
	references map[string]reference
}

// Capture reads the files that an adapter refers to, and sets its digests.
func Capture(cfg *spec.Config) *Loaded {
	l := captureFrom(newDisk(nil), cfg)
	l.identify()
	return l
}

// captureFrom does not set the digests.
func captureFrom(d *disk, cfg *spec.Config) *Loaded {
	l := capture(cfg, roots(cfg), d.collect)
	l.Lacks, l.read = d.lacks || len(unresolvedRoots(cfg)) > 0, d.read
	l.noteSources()
	return l
}

// capture takes the roots of cfg, and a function that returns the bundle for each. It does not set the digests.
func capture(cfg *spec.Config, references map[string]reference, collect func(reference) (bundle, error)) *Loaded {
	r := OfSources(cfg.Sources)
	var outside []string
	indexes := map[string]int{}
	for _, place := range slices.Sorted(maps.Keys(references)) {
		root := references[place]
		index, known := indexes[root.path]
		if !known {
			b, err := collect(root)
			if err != nil {
				outside = append(outside, fmt.Sprintf("%s is not part of the release, so each node reads its own copy: %v", root.path, err))
			}
			if len(b.Files) == 0 {
				continue
			}
			index, r.Bundles = len(r.Bundles), append(r.Bundles, b)
		}
		indexes[root.path], r.Places[place] = index, index
	}
	return &Loaded{Release: r, Config: cfg, Outside: slices.Compact(outside), references: references}
}

// OfSources returns a release of these files, without those of variables and those that they refer to.
func OfSources(sources []spec.Source) *Release {
	r := &Release{Places: map[string]int{}}
	for i, s := range sources {
		if i == 0 || !s.Variables() {
			r.Sources = append(r.Sources, file{Name: s.Path, Text: s.Text})
		}
	}
	return r
}

// Load parses the release as if it were the adapter file at this path. variables replace the files of the node.
func (r *Release) Load(path string, properties spec.SystemProperties, variables ...spec.Source) (*Loaded, error) {
	return r.LoadWith(&spec.Loader{}, path, properties, variables...)
}

// LoadWith is Load with a loader that may have parsed the files of the release already.
func (r *Release) LoadWith(loader *spec.Loader, path string, properties spec.SystemProperties, variables ...spec.Source) (*Loaded, error) {
	system, err := properties.Source(r.Sources[0].Text)
	if err != nil {
		return nil, fmt.Errorf("release %.12s: %w", r.Digest(), err)
	}
	cfg, err := loader.LoadSources(path, append(append(r.specSources(), system), variables...))
	if err != nil {
		return nil, fmt.Errorf("release %.12s: %w", r.Digest(), err)
	}
	l := &Loaded{Release: r, Config: cfg, references: roots(cfg)}
	l.identify()
	return l, nil
}

func (r *Release) specSources() (sources []spec.Source) {
	for _, f := range r.Sources {
		sources = append(sources, spec.Source{Path: f.Name, Text: f.Text})
	}
	return sources
}

// identify completes the Snapshot of Config.
func (l *Loaded) identify() {
	r, cfg := l.Release, l.Config
	shared := Release{Sources: r.Sources, Bundles: r.Bundles, Places: map[string]int{}}
	for place := range roots(cfg.ForAllNodes()) {
		if index, found := r.Places[place]; found {
			shared.Places[place] = index
		}
	}
	cfg.Digest, cfg.SharedDigest = r.Digest(), shared.Digest()
	cfg.PrivateValues = l.privateValues()
}

// Digest identifies the release. For an adapter file that refers to nothing, it is the SHA-256 of that file.
func (r *Release) Digest() string {
	sum, others := sha256.Sum256(r.Sources[0].Text), sums(r.Sources[1:])
	for _, place := range slices.Sorted(maps.Keys(r.Places)) {
		others = append(others, place, r.Bundles[r.Places[place]].digest())
	}
	if len(others) == 0 {
		return hex.EncodeToString(sum[:])
	}
	return digestOf(string(sum[:]) + strings.Join(others, " "))
}

// Fingerprint changes when the operator edits a file. Unlike the digest, it does not depend on how a version translates adapter.xml.
// All files that cannot be parsed, for which l is nil, count as the same.
func (l *Loaded) Fingerprint() string {
	if l == nil {
		return unreadable
	}
	parts := []string{cmp.Or(l.Config.GeneratedFrom, digestOf(sums(l.Sources)...))}
	for _, b := range l.Bundles {
		parts = append(parts, b.digest())
	}
	slices.Sort(parts)
	return digestOf(parts...)
}

const unreadable = "unreadable"

// Referred returns the texts of the files that the adapter refers to, by their original paths.
func (l *Loaded) Referred() map[string][]byte {
	texts := map[string][]byte{}
	for root, b := range l.bundles {
		for _, f := range b.Files {
			texts[b.original(root, f.Name)] = f.Text
		}
	}
	return texts
}

// bundles yields each bundle with the path by which the adapter names it on this node.
func (l *Loaded) bundles(yield func(string, bundle) bool) {
	for place, root := range l.references {
		if index, found := l.Places[place]; found && !yield(root.path, l.Bundles[index]) {
			return
		}
	}
}

// Explain returns the text of an error with the operator's paths in place of those of the copies.
func (l *Loaded) Explain(err error) string {
	return strings.NewReplacer(l.folders...).Replace(err.Error())
}

// Decode parses the JSON of a release, which must have this digest.
func Decode(text []byte, digest string) (*Release, error) {
	r, err := decode(text)
	if err == nil && r.Digest() != digest {
		return nil, errDamaged
	}
	return r, err
}

var errDamaged = errors.New("it has been changed or damaged since it was kept")

func decode(text []byte) (*Release, error) {
	r := &Release{}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, err
	}
	if !r.valid() {
		return nil, errDamaged
	}
	return r, nil
}

// valid reports whether all indexes are in range, and all files stay in their folder.
func (r *Release) valid() bool {
	within := func(indexes map[string]int, n int) bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(indexes)), func(i int) bool { return i < 0 || i >= n })
	}
	return len(r.Sources) > 0 && within(r.Places, len(r.Bundles)) && !slices.ContainsFunc(r.Bundles, func(b bundle) bool {
		return len(b.Files) == 0 || !within(b.Links, len(b.Files)) || slices.ContainsFunc(b.Files, func(f file) bool { return !filepath.IsLocal(f.Name) })
	})
}

func sums(files []file) (all []string) {
	for _, f := range files {
		all = append(all, digestOf(string(f.Text)))
	}
	return all
}

func digestOf(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, " ")))
	return hex.EncodeToString(sum[:])
}
