// Package backup writes the data of a running node into one file, and restores it on a new cluster.
//
// A backup is a tar archive in gzip, whose checksum covers all of it. Its paths are those of the data folder. It has no state of the
// election, and the mirror is in the form in which nodes send it to each other, so the new cluster may have other nodes, another election
// and another kind of mirror. [Unpack] fills a data folder, and the first master then commits the mirror's content: see [Restore].
package backup

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// version is that of the layout of a backup.
const version = 1

// The paths that a backup adds to the data folder.
const (
	restoreFolder = "restore"
	chunkFolder   = restoreFolder + "/mirror"
	manifestFile  = restoreFolder + "/backup.json"
)

func chunkFile(number int) string { return fmt.Sprintf("%s/%08d", chunkFolder, number) }

// Manifest describes a backup. It is the last file of the archive.
type Manifest struct {
	Version int `json:"version"`
	// Format is the newest format version that its content may have.
	Format  uint32    `json:"format"`
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Created time.Time `json:"created"`
	Term    uint64    `json:"term"`
	// InFlight, Failed and Finished count messages. Chunks counts the files of the mirror.
	InFlight int `json:"inFlight"`
	Failed   int `json:"failed"`
	Finished int `json:"finished"`
	Chunks   int `json:"chunks"`
	// WideTerms is always written, and only read by release 0.8.0: without it, a restore there begins no new generation.
	WideTerms bool `json:"wideTerms,omitempty"`
}

func (m *Manifest) String() string {
	return fmt.Sprintf("%s at %s, from %s: %d in flight, %d failed, %d finished ids",
		m.Cluster, m.Created.UTC().Format(time.RFC3339), m.Node, m.InFlight, m.Failed, m.Finished)
}

// Writer writes a backup.
type Writer struct {
	manifest   Manifest
	failed     map[string]bool
	compressed *gzip.Writer
	archive    *tar.Writer
}

// NewWriter begins the backup of a node.
func NewWriter(to io.Writer, cluster, node string, term uint64) *Writer {
	compressed, _ := gzip.NewWriterLevel(to, gzip.BestSpeed) // the level is valid
	return &Writer{
		manifest: Manifest{
			Version: version, Format: uint32(component.FormatNewest), Cluster: cluster, Node: node, Created: time.Now().UTC(), Term: term, WideTerms: true,
		},
		failed: map[string]bool{}, compressed: compressed, archive: tar.NewWriter(compressed),
	}
}

// LimitFormat records the format that all nodes support, so that a backup from the middle of an upgrade can be restored after a rollback.
// It is called after the content is added. A node without an election reports none, which is ignored.
func (w *Writer) LimitFormat(supported component.Format) {
	if supported >= component.FormatOrigins {
		w.manifest.Format = uint32(supported)
	}
}

func (w *Writer) add(path string, content []byte, mode fs.FileMode, modified time.Time) error {
	err := w.archive.WriteHeader(&tar.Header{Name: path, Size: int64(len(content)), Mode: int64(mode.Perm()), ModTime: modified, Format: tar.FormatPAX})
	if err == nil {
		_, err = w.archive.Write(content)
	}
	return err
}

// AddFile adds a file with a slash-separated path in the data folder.
func (w *Writer) AddFile(path string, content []byte, modified time.Time) error {
	return w.add(path, content, 0o600, modified)
}

// AddTree adds a file or folder of the data folder, without the files that have one of the suffixes or disappear meanwhile. It reads each
// folder in descending order: a state file comes before the numbered files that it describes.
func (w *Writer) AddTree(data fs.FS, path string, except ...string) error {
	if slices.ContainsFunc(except, func(suffix string) bool { return strings.HasSuffix(path, suffix) }) {
		return nil
	}
	info, err := fs.Stat(data, path)
	if err != nil {
		return ignoreMissing(err)
	}
	if !info.IsDir() {
		content, err := fs.ReadFile(data, path)
		if err != nil {
			return ignoreMissing(err)
		}
		return w.add(path, content, info.Mode(), info.ModTime())
	}
	entries, err := fs.ReadDir(data, path)
	for _, e := range slices.Backward(entries) {
		if err := w.AddTree(data, path+"/"+e.Name(), except...); err != nil {
			return err
		}
	}
	return ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// CountFailed counts a failed message, which the mirror may have too.
func (w *Writer) CountFailed(id string) { w.failed[id] = true }

// AddChunk adds the next chunk of the mirror.
func (w *Writer) AddChunk(chunk *mirrorv1.SnapshotChunk) error {
	m := &w.manifest
	for _, e := range chunk.GetEntries() {
		switch _, failed := record.Describe(e.GetReason()); {
		case e.GetMessageId() == ports.RestoredMemo && !parseMemo(e.GetPayload()).isComplete():
			return errors.New("the cluster is being restored; try again when it works")
		case failed:
			w.CountFailed(e.GetMessageId())
		case !ports.IsMemo(e.GetMessageId()), cluster.IsMember(e.GetMessageId()):
			m.InFlight++
		}
	}
	content, err := chunk.MarshalVT()
	if err != nil {
		return err
	}
	m.Term = max(m.Term, chunk.GetPosition().GetTerm().GetNumber())
	m.Finished += len(chunk.GetDone())
	m.Chunks++
	return w.AddFile(chunkFile(m.Chunks-1), content, m.Created)
}

// Close completes the backup. Without it the file is not valid.
func (w *Writer) Close() error {
	w.manifest.Failed = len(w.failed)
	text, err := json.Marshal(w.manifest)
	if err != nil {
		return err
	}
	return errors.Join(w.AddFile(manifestFile, text, w.manifest.Created), w.archive.Close(), w.compressed.Close())
}
