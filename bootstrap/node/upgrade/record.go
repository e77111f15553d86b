package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Record keeps the Outcome of a node in its data folder and in the mirror. It is safe for concurrent use.
type Record struct {
	dataDir string
	outcome atomic.Pointer[Outcome]
	// changing serialises the changes of outcome, and the writes of the files. It guards saved, the outcome that they have.
	changing sync.Mutex
	saved    *Outcome
}

// NewRecord writes nothing.
func NewRecord(dataDir string, outcome Outcome) *Record {
	r := &Record{dataDir: dataDir}
	r.outcome.Store(&outcome)
	return r
}

// Outcome does not block. A nil Record is that of a node without a past.
func (r *Record) Outcome() Outcome {
	if r == nil {
		return Outcome{}
	}
	return *r.outcome.Load()
}

// Raised returns that field of the Outcome.
func (r *Record) Raised() bool { return r.Outcome().Raised }

// FormerKeys returns that field of the Outcome.
func (r *Record) FormerKeys() bool { return r.Outcome().FormerKeys }

// Files returns the paths of the files that a backup needs.
func (r *Record) Files() (paths []string) {
	for _, name := range []string{stampName, tentativeName, raisedName, keyFormName} {
		paths = append(paths, filepath.Join(r.dataDir, name))
	}
	return paths
}

// Save writes the files that differ. The caller has the lock of the data folder.
func (r *Record) Save() error {
	r.changing.Lock()
	defer r.changing.Unlock()
	outcome := r.Outcome()
	if r.saved != nil && *r.saved == outcome {
		return nil
	}
	if err := r.write(outcome); err != nil {
		return err
	}
	r.saved = &outcome
	return nil
}

// write ends with the stamp and the removal of the tentative file, because each hides that the other files are needed.
func (r *Record) write(o Outcome) error {
	for _, file := range []struct {
		name, text string
		needed     bool
	}{{raisedName, raisedText, o.Raised}, {keyFormName, currentKeys, o.FormerKeys}, {tentativeName, tentativeText, o.Tentative}, {stampName, Level, true}} {
		path, text := filepath.Join(r.dataDir, file.name), []byte(file.text+"\n")
		if present, _ := os.ReadFile(path); !file.needed || bytes.Equal(present, text) { // an unreadable file is replaced
			continue
		}
		if err := durable.WriteFile(path, text); err != nil {
			return fmt.Errorf("record the upgrade in data.dir: %w", err)
		}
	}
	if o.Tentative {
		return nil
	}
	return os.RemoveAll(filepath.Join(r.dataDir, tentativeName))
}

// change applies a rule to the outcome.
func (r *Record) change(rule func(Outcome) Outcome) {
	r.changing.Lock()
	defer r.changing.Unlock()
	r.outcome.Store(new(rule(r.Outcome())))
}

// ReadMemos reads the stamp first. A master writes it last, so the result has every memo that belongs to its stamp.
func ReadMemos(recall func(name string) string) Memos {
	return Memos{Stamp: recall(stampName), Raised: recall(raisedName), KeyForm: recall(keyFormName)}
}

// Observe takes the memos of a standby's mirror into its data folder, where they outlast the loss of all mirrors.
func (r *Record) Observe(memos Memos) error {
	r.change(func(o Outcome) Outcome { return o.Observing(memos) })
	return r.Save()
}

// BeginTerm is called before a master starts its workflows. confirmed is set if its properties or its adapter file confirm the upgrade.
//
// It does not wait for the commit of the memos, because a master may start before its standbys. The mirror keeps the order of commits.
func (r *Record) BeginTerm(run *ports.Run, confirmed bool, log *slog.Logger) error {
	before := ReadMemos(ports.NewMemory(run.InFlight, nil).Recall)
	hasContent := len(run.InFlight) > 0 || run.Backlog != nil
	var refusal error
	r.change(func(o Outcome) Outcome {
		o, refusal = o.Leading(before, hasContent, confirmed)
		return o
	})
	if refusal != nil {
		return refusal
	}
	if err := r.Save(); err != nil { // the mirror has the outcome, and a full disk must not prevent a takeover
		log.Warn("the data folder lacks what the mirror records of the upgrade; check the disk", "error", err)
	}
	if r.Raised() { // the election may not have reported it yet, and a new message of an earlier format would count as old
		run.Format = func() ports.FormatVersion { return component.FormatNewest }
	}
	changes := memoChanges(before, r.Outcome().memos())
	if run.Unmirrored || len(changes) == 0 {
		return nil
	}
	term := run.Gate.Context()
	go awaitMemos(term, run.Mirror.Commit(term, changes), log)
	return nil
}

func awaitMemos(term context.Context, committed ports.Committed, log *slog.Logger) {
	err := ports.JoinResults(committed(term)).Err
	if err != nil && !errors.Is(err, ports.ErrRefused) && term.Err() == nil { // a restore may have added the memo
		log.Warn("the upgrade is not recorded in the mirror until the next takeover, so a new node may need upgrade.confirm=true", "error", err)
	}
}

// memoChanges puts the stamp last, because a crash may cut off the later changes of a commit.
func memoChanges(before, after Memos) (changes []cluster.Op) {
	for _, memo := range []struct{ name, before, after string }{
		{raisedName, before.Raised, after.Raised}, {keyFormName, before.KeyForm, after.KeyForm}, {stampName, before.Stamp, after.Stamp},
	} {
		switch id := ports.MemoryPrefix + memo.name; {
		case memo.after == memo.before:
		case memo.before == "":
			changes = append(changes, ports.NewMemo(id, memo.after))
		default:
			changes = append(changes, ports.Stepped(id, "written", []byte(memo.after)))
		}
	}
	return changes
}
