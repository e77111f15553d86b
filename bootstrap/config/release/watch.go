package release

import (
	"io/fs"
	"os"
	"slices"
)

// Watch detects files that are replaced while a release runs with their earlier content. It is for one goroutine.
type Watch struct {
	files  []watched
	public vocabulary
}

type watched struct {
	path string
	// ofNode is set for a file outside the release, and reread if each message reads it again.
	ofNode, reread bool
	// accepted has the digests of the content in use, and of the file at the activation. They differ after a rollback, or a deployment
	// from another node.
	accepted []string
	// digest is that of the file when it had info. Both are zero if it is missing.
	digest string
	info   fs.FileInfo
}

// Watch is called when the release is activated.
func (l *Loaded) Watch() *Watch {
	w := &Watch{public: l.vocabulary()}
	for path, text := range l.Referred() {
		w.files = append(w.files, watched{path: path, accepted: []string{digestOf(string(text))}})
	}
	for _, r := range l.nodeFiles() {
		w.files = append(w.files, watched{path: r.path, ofNode: true, reread: r.reread})
	}
	for i := range w.files {
		f := &w.files[i]
		f.refresh()
		f.accepted = append(f.accepted, f.digest)
	}
	return w
}

// Poll returns the files whose content is not in use, and the secrets in the node's files that have changed since the last call.
func (w *Watch) Poll() (ignored, secrets []string) {
	for i := range w.files {
		f := &w.files[i]
		before := f.digest
		if f.refresh(); f.ofNode && f.digest != before {
			secrets = append(secrets, secretsOf(f.path, w.public)...)
		}
		if !f.reread && f.digest != "" && !slices.Contains(f.accepted, f.digest) {
			ignored = append(ignored, f.path)
		}
	}
	slices.Sort(ignored)
	return slices.Compact(ignored), secrets
}

func (f *watched) refresh() {
	switch info, err := os.Stat(f.path); {
	case err != nil || !info.Mode().IsRegular():
		f.digest, f.info = "", nil
	case f.info != nil && os.SameFile(f.info, info) && f.info.Size() == info.Size() && f.info.ModTime().Equal(info.ModTime()):
	case info.Size() > maxFileSize:
		f.digest, f.info = info.ModTime().String(), info
	default:
		if text, err := os.ReadFile(f.path); err == nil {
			f.digest, f.info = digestOf(string(text)), info
		}
	}
}
