package failover

import (
	"errors"
	"io/fs"

	"github.com/understudy-ha/understudy/internal/durable"
)

// formatStore is a Store that keeps the cluster's format version, so that a node which restarts before its older peers does not use a
// format that they lack. The values are those of cluster.HostReport.Forms.
type formatStore interface {
	LoadFormat() (uint32, error)
	SaveFormat(forms uint32) error
}

// unsavedFormat is the newest format of the releases that did not save theirs.
const unsavedFormat = 2

// slotsFormat is the first format, that of version 6, in which files have slots. Older releases refuse such a term or vote as damaged.
const slotsFormat = 5

// LoadFormat reads the file "format". Without one it returns the format of release 0.3.0.
func (s *FileStore) LoadFormat() (uint32, error) {
	forms := uint32(unsavedFormat)
	err := s.loadJSON("format", &forms, "it is written again automatically")
	return forms, err
}

// SaveFormat writes the file "format", and rewrites the files whose encoding depends on it. So a node can be rolled back as soon as the
// format has fallen, and no takeover has to wait for the first write of a file with slots, which replaces it.
func (s *FileStore) SaveFormat(forms uint32) error {
	s.inPlace = forms >= slotsFormat
	failures := []error{s.saveJSON("format", forms)}
	for name := range s.slotted() {
		data, err := durable.ReadFile(s.path(name))
		if err == nil {
			err = s.replace(name, data)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

// loadFormat returns the format that the cluster had when this node last ran; nil if the store does not keep it.
func (n *Node) loadFormat() *uint32 {
	store, ok := n.store.(formatStore)
	if !ok {
		return nil
	}
	forms, err := store.LoadFormat()
	if err != nil {
		n.log.Warn("could not read the cluster's format version; the other nodes will report theirs", "error", err)
	}
	return &forms
}

// saveFormat saves the cluster's format after a start, and when it has changed. The host must have reported its own.
func (n *Node) saveFormat() {
	store, ok := n.store.(formatStore)
	forms := n.machine.State().Forms
	if !ok || n.savedFormat != nil && forms == *n.savedFormat {
		return
	}
	n.savedFormat = new(forms)
	if err := store.SaveFormat(forms); err != nil {
		n.log.Warn("could not save the cluster's format version; at the next start, start the other nodes too", "error", err)
	}
}
