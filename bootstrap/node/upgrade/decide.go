package upgrade

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/config/release"
)

// Facts describe a node before its start, or a backup before its restore.
type Facts struct {
	Folder Folder
	// HasAdapter is false for a node without workflows. File is the adapter file that will run, and is nil if it is missing.
	HasAdapter bool
	File       *File
	// Confirmed and ClusterLevel are the properties upgrade.confirm and cluster.compatibility.
	Confirmed    bool
	ClusterLevel string
	// NeverLeads is set for a worker and a witness, which never see the mirror.
	NeverLeads bool
}

// Outcome is what a node records about its past.
type Outcome struct {
	// Raised is set if the node or its cluster has run at a lower level.
	Raised bool
	// FormerKeys is set if receivers may have the keys of a release up to 0.3.0.
	FormerKeys bool
	// Tentative is set while a new node cannot tell whether its cluster has run at a lower level. It excludes Raised.
	Tentative bool
}

// Decide returns what the node has to record, or why it must not start.
func Decide(f Facts) (Outcome, error) {
	previous, isLower := f.previousLevel()
	if isLower && !f.Confirmed && !f.File.Confirms() {
		return Outcome{}, f.unconfirmed(previous)
	}
	if err := f.File.Check(f.Confirmed); err != nil {
		return Outcome{}, f.withFolder(err)
	}
	outcome := Outcome{Raised: isLower || f.Folder.Raised, FormerKeys: f.hadFormerKeys(previous)}
	isNew := !f.Folder.Used || f.Folder.Tentative && f.Folder.Stamp == Level
	outcome.Tentative = isNew && f.HasAdapter && !f.NeverLeads && !outcome.Raised
	return outcome, nil
}

// previousLevel returns the level at which the node ran last. It is empty for a new node, and for a lower level that is not on record.
func (f Facts) previousLevel() (level string, isLower bool) {
	folder := f.Folder
	switch {
	case !folder.Used:
		return "", false
	case !f.HasAdapter && f.ClusterLevel == Level, folder.Uniform:
		level = Level
	case f.HasAdapter && (folder.Last.Confirms() || folder.Last.namesLowerLevel()):
		level = folder.Last.Level
	case folder.Stamp != "":
		level = folder.Stamp
	case !f.HasAdapter:
		level = f.ClusterLevel
	case folder.HasStamp:
		level = defaultLevel
	}
	return level, level != Level
}

func (f Facts) hadFormerKeys(previous string) bool {
	folder := f.Folder
	predatesStamps := f.HasAdapter && folder.Used && !folder.HasStamp && previous != Level
	declared := folder.Last != nil && !folder.Uniform && slices.Contains(formerKeyLevels, folder.Last.Level)
	return folder.KeyForm || predatesStamps || declared || slices.Contains(formerKeyLevels, folder.Stamp)
}

// IsStale reports whether a stored release, which may be nil, is the translation of an adapter.xml at a lower level. It must not run again.
func (f Facts) IsStale(stored *release.Release) bool {
	_, isLower := f.previousLevel()
	return isLower && stored != nil && StoredFile(stored).Translated
}

// NeedsXML returns the refusal of a node that would run such a translation. remedy is how it gets the original.
func (f Facts) NeedsXML(remedy string) error {
	previous, _ := f.previousLevel()
	return f.withFolder(fmt.Errorf("the stored release is a translation of adapter.xml for %s, and relies on defaults that no longer exist; "+
		"read %s, set upgrade.confirm=true, and %s", describe(previous), guide, remedy))
}

func (f Facts) unconfirmed(previous string) error {
	confirmation := "set upgrade.confirm=true"
	if f.File != nil && !f.File.Translated && !f.Folder.Stored { // an edit of a node's outdated file would replace the stored release
		confirmation = "write " + line + " below adapter: in the adapter file, or " + confirmation
	}
	return f.withFolder(fmt.Errorf("this data was last used at %s, but only the behaviour of %q exists, and its results can differ; nothing was "+
		"changed. To upgrade: read %s; finish the messages in flight and the failed ones with the former release, if you can; stop all nodes; "+
		"then on each node %s", describe(previous), Level, guide, confirmation))
}

func (f Facts) withFolder(refusal error) error {
	if f.Folder.LastIn == "" {
		return refusal
	}
	return fmt.Errorf("%w. The release that ran last is in %s", refusal, f.Folder.LastIn)
}

func describe(level string) string {
	if level == "" {
		return fmt.Sprintf("a compatibility level below %q", Level)
	}
	return fmt.Sprintf("the compatibility level %.20q", level)
}

// Memos are the texts of the memos that this package keeps in the mirror. That of a missing memo is empty.
type Memos struct{ Stamp, Raised, KeyForm string }

// ErrUnconfirmedMirror is why a new node starts no workflows with the mirror of a cluster that may have run at a lower level.
var ErrUnconfirmedMirror = errors.New("its data folder is new, and the mirror may be from a compatibility level below " + Level +
	"; read " + guide + ", then set upgrade.confirm=true and restart this node")

// TentativeObstacle is why a tentative node leaves the role to the nodes of 0.8.0: results could change with each takeover.
const TentativeObstacle = "it is new, and the nodes of 0.8.0 have not shown that they run at the compatibility level " + Level +
	"; give it the master's adapter file, or upgrade them"

// Observing returns the outcome of a node that has read these memos.
func (o Outcome) Observing(memos Memos) Outcome {
	o.Raised = o.Raised || memos.Raised != ""
	o.FormerKeys = o.FormerKeys || memos.KeyForm != "" || slices.Contains(formerKeyLevels, memos.Stamp)
	o.Tentative = o.Tentative && !o.Raised && memos.Stamp != Level
	return o
}

// Leading returns the outcome of a node that begins a term. hasContent is false for an empty mirror, and without one.
func (o Outcome) Leading(memos Memos, hasContent, confirmed bool) (Outcome, error) {
	o = o.Observing(memos)
	if o.Tentative && hasContent {
		if !confirmed {
			return o, ErrUnconfirmedMirror
		}
		o.Raised = true
	}
	o.Tentative = false
	return o, nil
}

// memos returns those of a mirror after a master with this outcome has written to it.
func (o Outcome) memos() Memos {
	after := Memos{Stamp: Level}
	if o.Raised {
		after.Raised = raisedText
	}
	if o.FormerKeys {
		after.KeyForm = currentKeys
	}
	return after
}
