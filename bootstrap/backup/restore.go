package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/contract"
)

const stateFile = restoreFolder + "/state.json"

// UnusedRemedy is the advice for a backup whose mirror was not restored.
const UnusedRemedy = "If the cluster's mirror is the newer one, run `bootstrap accept-loss` on this node. Otherwise the backup's messages in " +
	"flight and finished ids are missing: let the current messages finish, stop all nodes, and restore the backup on each, into a new data.dir."

// state is the content of stateFile and of ports.RestoredMemo. The zero value means that nothing was restored. A restore is pending until
// either MarkUntil or Unused is set.
type state struct {
	Backup Manifest `json:"backup"`
	// Copy is set if the cluster runs beside that of the backup, under another identity.
	Copy bool `json:"copy,omitempty"`
	// Term is higher than any in the backup.
	Term    uint64        `json:"term"`
	MarkFor time.Duration `json:"markFor"`
	// MarkUntil is MarkFor after the mirror has committed the whole backup.
	MarkUntil time.Time `json:"markUntil,omitzero"`
	// Unused is set if the mirror had other content, which takes precedence.
	Unused bool `json:"unused,omitempty"`
	// Unaccepted is set with Unused, until an operator accepts that. Releases up to 0.6.0 took a restart for the acceptance.
	Unaccepted bool `json:"unaccepted,omitempty"`
}

func (s state) isComplete() bool { return !s.MarkUntil.IsZero() }
func (s state) isPending() bool  { return s.Term != 0 && !s.isComplete() && !s.Unused }

func (s state) hasBackupOf(other state) bool { return s.Backup.Created.Equal(other.Backup.Created) }

func (s state) encode() []byte {
	text, _ := json.Marshal(s) // all fields can be encoded
	return text
}

func (s state) save(dataDir string) error {
	return durable.WriteFile(filepath.Join(dataDir, stateFile), s.encode())
}

func parseMemo(text []byte) (s state) {
	_ = json.Unmarshal(text, &s) // without a memo it stays zero
	return s
}

// Restore is a node's part in a restore. The first master commits the backup to its empty mirror, between two writes of
// ports.RestoredMemo, and no master works while only the first of them is there. It is safe for concurrent use.
type Restore struct {
	dataDir string
	log     *slog.Logger
	// changing serialises the changes of state.
	changing sync.Mutex
	state    atomic.Pointer[state]
}

// OpenRestore reads what Unpack has left in a data folder, if anything.
func OpenRestore(dataDir string, log *slog.Logger) (*Restore, error) {
	r, s := &Restore{dataDir: dataDir, log: log}, &state{}
	if r.state.Store(s); !r.hasFolder() {
		return r, nil
	}
	text, err := os.ReadFile(filepath.Join(dataDir, stateFile))
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	if err != nil {
		return nil, fmt.Errorf("data.dir: a restore has not finished (%w); run bootstrap restore again, with a new data.dir in place of %s", err, dataDir)
	}
	return r, nil
}

func (r *Restore) hasFolder() bool {
	_, err := os.Stat(filepath.Join(r.dataDir, restoreFolder))
	return !errors.Is(err, fs.ErrNotExist)
}

// Pending reports whether the backup waits for the first master.
func (r *Restore) Pending() bool { return r.state.Load().isPending() }

// Complete reports whether the cluster has continued from the backup.
func (r *Restore) Complete() bool { return r.state.Load().isComplete() }

// Unused reports whether the mirror had other content, unless an operator has accepted that, or has deleted the folder of the restore.
func (r *Restore) Unused() bool { return r.state.Load().Unaccepted && r.hasFolder() }

// Abandon accepts that the backup is Unused. It reports whether it was.
func (r *Restore) Abandon() (bool, error) {
	if !r.Unused() {
		return false, nil
	}
	r.changing.Lock()
	defer r.changing.Unlock()
	s := *r.state.Load()
	s.Unaccepted = false
	if err := s.save(r.dataDir); err != nil {
		return false, err
	}
	r.state.Store(&s)
	return true, nil
}

// Position implements host.Restorer.
func (r *Restore) Position() contract.Position {
	if s := r.state.Load(); s.isPending() {
		return contract.Position{Term: contract.Term{Number: s.Term, Node: s.Backup.Node}, Index: 1}
	}
	return contract.Position{}
}

// Supersedes implements host.Restorer.
func (r *Restore) Supersedes() bool {
	s := r.state.Load()
	return s.isPending() && !s.Copy
}

// Created implements host.Restorer.
func (r *Restore) Created() time.Time { return r.state.Load().Backup.Created }

// Observe ends a pending restore that another node has decided. It is called when MayReplace is false; memo is the content of
// ports.RestoredMemo in it, or nil.
func (r *Restore) Observe(memo []byte) error {
	r.changing.Lock()
	defer r.changing.Unlock()
	return r.observeLocked(parseMemo(memo))
}

func (r *Restore) observeLocked(memo state) error {
	s := *r.state.Load()
	switch {
	case !s.isPending(), memo.isPending():
		return nil
	case memo.hasBackupOf(s):
		s.MarkUntil = memo.MarkUntil
		r.log.Info("the backup has been restored", "backup", s.Backup.String(), "possible_duplicates_until", s.MarkUntil)
	default:
		s.Unused, s.Unaccepted = true, true
		r.log.Warn("the mirror of the backup is not used, because the cluster already has one", "backup", s.Backup.String(), "remedy", UnusedRemedy)
	}
	if err := s.save(r.dataDir); err != nil {
		return err
	}
	r.state.Store(&s)
	return os.RemoveAll(filepath.Join(r.dataDir, chunkFolder))
}

// Apply implements host.Restorer.
func (r *Restore) Apply(ctx context.Context, mirror contract.CacheSync, term contract.Term, run *ports.Run) (err error) {
	r.changing.Lock()
	defer r.changing.Unlock()
	s, memo := *r.state.Load(), state{}
	if i := slices.IndexFunc(run.InFlight, func(e ports.Entry) bool { return e.MessageID == ports.RestoredMemo }); i >= 0 {
		memo = parseMemo(run.InFlight[i].Payload)
	}
	if s.isPending() && run.Backlog != nil { // a restore depends on all that the mirror has
		failed, err := run.Backlog.Load(ctx)
		if err == nil && run.Backlog.Members != nil {
			err = run.Backlog.Members(ctx, func(members []ports.Entry) { failed = append(failed, members...) })
		}
		if err != nil {
			return err
		}
		run.InFlight, run.Backlog = append(run.InFlight, failed...), nil
	}
	isDue, err := r.isDue(ctx, mirror, run)
	switch {
	case err != nil:
		return err
	case memo.isPending() && (!s.isPending() || !memo.hasBackupOf(s)):
		return fmt.Errorf("the restore of a backup (%s) was interrupted; only a node on which it was restored can continue", &memo.Backup)
	case !s.isPending():
	case mirror == nil && s.Backup.Chunks > 0:
		return errors.New("the backup has a mirror, and this node has none; configure the election and the mirror, as bootstrap init does")
	case mirror == nil:
		memo = s
		memo.MarkUntil = time.Now().Add(s.MarkFor)
	case memo.isPending(), isDue:
		l := loader{mirror: mirror, term: term, isCopy: s.Copy, ids: map[string]bool{}}
		if memo, err = l.load(ctx, r.dataDir, s, run.InFlight); err != nil {
			return err
		}
		run.InFlight = l.entries
	}
	err = r.observeLocked(memo)
	run.RepeatsUntil = slices.MaxFunc([]time.Time{run.RepeatsUntil, memo.MarkUntil, s.MarkUntil}, time.Time.Compare)
	return err
}
