package release

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// Watch detects files that are replaced while a release runs with their earlier content. It is for one goroutine.
type Watch struct {
	files []watched
}

type watched struct {
	path string
	// variables is set for a file of variables. Its digest is that of its values, and only those in use are accepted.
	variables bool
	// local is set if the file is not part of the release.
	local bool
	// accepted has the digests of the content in use, and of the file at the activation. They differ after a rollback, or a deployment
	// from another node.
	accepted []string
	// digest is that of the file when it had info. Both are zero if it is missing.
	digest string
	info   fs.FileInfo
}

// Watch is called when the release is activated.
func (l *Loaded) Watch() *Watch {
	w := &Watch{}
	for path, text := range l.Referred() {
		w.files = append(w.files, watched{path: path, accepted: []string{digestOf(string(text))}})
	}
	for _, r := range l.nodeFiles() {
		if !r.reread {
			w.files = append(w.files, watched{path: r.path, local: true})
		}
	}
	for _, path := range keyFiles(l.Config) {
		w.files = append(w.files, watched{path: path, local: true})
	}
	for i := range w.files {
		f := &w.files[i]
		f.refresh()
		f.accepted = append(f.accepted, f.digest)
	}
	for _, s := range l.Config.Sources[1:] {
		if !s.Variables() || s.Path == spec.SystemFile {
			continue
		}
		f := watched{path: s.Path, variables: true, local: true}
		if !filepath.IsAbs(f.path) {
			f.path = filepath.Join(filepath.Dir(l.Config.File), f.path)
		}
		f.accepted = []string{f.digestOf(s.Text)}
		w.files = append(w.files, f)
	}
	return w
}

// digestOf returns the digest of a content of the file. It may be that of a password, so it must stay in memory.
func (f *watched) digestOf(text []byte) string {
	if values := (spec.Variables{}); f.variables && values.Add(text) == nil {
		text = values.Text()
	}
	return digestOf(string(text))
}

// Change is a file whose content is not in use.
type Change struct {
	Path string
	// Variables is set for a file of variables, and Local for any file that a deployment does not copy to other nodes.
	Variables, Local bool
}

// Poll returns the files whose content is not in use.
func (w *Watch) Poll() (ignored []Change) {
	for i := range w.files {
		f := &w.files[i]
		if f.refresh(); f.digest != "" && !slices.Contains(f.accepted, f.digest) {
			ignored = append(ignored, Change{Path: f.path, Variables: f.variables, Local: f.local})
		}
	}
	slices.SortFunc(ignored, func(a, b Change) int { return strings.Compare(a.Path, b.Path) })
	return slices.Compact(ignored)
}

func (f *watched) refresh() {
	switch info, err := os.Stat(f.path); {
	case err != nil || !info.Mode().IsRegular():
		f.digest, f.info = "", nil
	case f.info != nil && os.SameFile(f.info, info) && f.info.Size() == info.Size() && f.info.ModTime().Equal(info.ModTime()):
	case info.Size() > maxFileSize && !f.variables:
		f.digest, f.info = info.ModTime().String(), info
	default:
		if text, err := os.ReadFile(f.path); err == nil {
			f.digest, f.info = f.digestOf(text), info
		}
	}
}
