package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/backup"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/config/scaffold"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/generation"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// The values of RestoreOptions.Release.
const (
	BackupRelease = "backup"
	OwnRelease    = "own"
)

// RestoreOptions are the arguments of Restore.
type RestoreOptions struct {
	Config  config.Options
	MarkFor time.Duration
	// Release is what the node runs; empty if the operator has not chosen.
	Release string
	// Note receives what the operator must know about the result.
	Note func(string)
}

// Restore is backup.Unpack for a data folder, which must be empty or missing. After an error it is as before.
func Restore(ctx context.Context, from io.ReadSeeker, o RestoreOptions) (m backup.Manifest, err error) {
	cfg, _, err := config.Load(o.Config)
	if cfg.DataDir == "" { // other errors can be corrected before the start
		return m, err
	}
	dir, err := openDataDir(cfg.DataDir)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	entries, err := contentOf(cfg.DataDir)
	if err != nil {
		return m, err
	}
	if len(entries) > 0 {
		return m, fmt.Errorf("data.dir: %s is in use: it contains %s; restore into a new data.dir", cfg.DataDir, entries[0].Name())
	}
	m, err = backup.Unpack(from, cfg.DataDir, o.MarkFor, func(m *backup.Manifest) (bool, error) {
		election, err := failover.OpenFileStore(dir.ElectionFolder())
		if err != nil {
			return false, err
		}
		isCopy, err := o.chooseRelease(&setup{cfg: cfg}, m)
		if err == nil && !isCopy {
			err = refuseLiveCluster(ctx, cfg, m)
		}
		if err == nil && !isCopy {
			o.Note("this cluster replaces the old cluster " + m.Cluster + ", and stops it whenever it reaches its nodes or its receivers; " +
				"a test copy needs another cluster.name and --release own")
		}
		return isCopy, errors.Join(err, election.MarkRestored())
	})
	if err != nil {
		entries, _ = contentOf(cfg.DataDir) // the next attempt reports what stays
		for _, e := range entries {
			err = errors.Join(err, os.RemoveAll(filepath.Join(cfg.DataDir, e.Name())))
		}
	}
	return m, err
}

func contentOf(dataDir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dataDir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "lock" || e.Name() == "lost+found" }), err
}

// chooseRelease decides between the release in an unpacked backup and the node's own files, and reports whether the result is a copy.
func (o *RestoreOptions) chooseRelease(s *setup, m *backup.Manifest) (isCopy bool, _ error) {
	store, path := release.Store{DataDir: s.cfg.DataDir}, s.cfg.AdapterFile
	own, invalid := s.readOwn()
	if o.Release == OwnRelease {
		if path != "" && invalid != nil {
			return false, invalid
		}
		if own != nil {
			s.adapter = own.Config
		}
		if err := s.upgradeBackup(upgrade.FileOf(own), nil); err != nil {
			return false, err
		}
		return o.useOwnFiles(s, m)
	}
	saved, err := store.Current()
	if err != nil {
		return false, err
	}
	if saved == nil {
		return false, s.upgradeBackup(upgrade.FileOf(own), nil)
	}
	if err := s.upgradeBackup(upgrade.StoredFile(saved), saved); err != nil {
		return false, err
	}
	_, err = os.Stat(path)
	hasFiles, differs := !errors.Is(err, fs.ErrNotExist) && !scaffold.IsExample(path), own == nil || own.Config.Digest != saved.Digest()
	switch name := s.cfg.ClusterName; {
	case o.Release == BackupRelease:
	case hasFiles && differs:
		return false, fmt.Errorf("the adapter file %s, or a file that it uses, differs from the release in the backup; add --release own to run "+
			"this node's files, or --release backup to run the workflows of the backup, with their sources and receivers", path)
	case name != "" && name != m.Cluster:
		return false, fmt.Errorf("the backup is of cluster %s, and cluster.name is %s; add --release own for a separate copy, or --release backup "+
			"to replace that cluster", m.Cluster, name)
	}
	if differs {
		o.Note("this node will run the release of the backup, with its sources and receivers, and not the adapter file " + path)
	}
	return false, store.MarkRestored(own)
}

// useOwnFiles removes the releases of the backup. Under another name the cluster is a copy, and gets an identity of its own.
func (o *RestoreOptions) useOwnFiles(s *setup, m *backup.Manifest) (isCopy bool, err error) {
	if isCopy = s.cluster() != m.Cluster; isCopy {
		o.Note("cluster " + s.cluster() + " is a separate copy, and does not replace cluster " + m.Cluster)
		err = os.RemoveAll(filepath.Join(s.cfg.DataDir, identityFile))
	}
	return isCopy, errors.Join(err, os.RemoveAll(filepath.Join(s.cfg.DataDir, release.Folder)))
}

// watchSuperseded reports, until ctx ends, that a later generation has replaced that of this node.
func (r *runner) watchSuperseded(ctx context.Context) {
	for logged := false; r.gated && wait.Sleep(ctx, time.Second); {
		var reasons []health.Reason
		record := r.Host().Generations().Record()
		if record.Superseded() {
			remedy := rescueMessages + " Then stop the node, and replace it."
			if record.Latest.Cause() == generation.Recovered {
				remedy += " To take it back with its messages, run `bootstrap members add " + r.nodeID + "` on the master."
			}
			reasons = []health.Reason{{
				Code: health.Superseded, Level: health.Degraded, Node: r.nodeID,
				Text:   r.nodeID + " does not work, because its data is from before " + record.Latest.String(),
				Remedy: remedy + " If the newer cluster was a mistake, stop that one, and run `bootstrap accept-loss` on the last master of this one.",
			}}
			if !logged {
				r.log.Error(reasons[0].Text, "remedy", reasons[0].Remedy)
			}
		}
		// An election that is superseded ignores the new master, so the record does not show the later generation.
		if record.Superseded() || record.Excluded && r.Host().Role().MasterID == "" {
			reasons = r.withUnfinished(ctx, reasons)
		}
		logged = record.Superseded()
		r.problems.Set(health.Superseded.String(), reasons)
	}
}

// watchOldCluster reports, until ctx ends, that nodes from before a restore or a recovery have raised their term at a receiver. Only a
// cluster without generations cannot prevent that.
func (r *runner) watchOldCluster(ctx context.Context) {
	const shownFor = time.Hour
	var last contract.Term
	for r.gated && wait.Sleep(ctx, time.Second) {
		var foreign bool
		last, foreign = r.Host().Generations().Refusal(ctx, last)
		if foreign && generation.Of(last.Number) == 0 && (r.restore.Complete() || !r.lineage.Recovered.IsZero()) {
			r.problems.Set(health.OldCluster.String(), []health.Reason{{
				Code: health.OldCluster, Level: health.Degraded, Until: time.Now().Add(shownFor),
				Text:   last.Node + " is not a member, but has written to a receiver of this cluster in term " + last.String(),
				Remedy: "Stop the nodes from before the restore or the recovery. This reason ends after an hour.",
			}})
		}
	}
}

const rescueMessages = "On this node, run `bootstrap inflight list` and `bootstrap failed list`. Send again what the newer cluster lacks: " +
	"`bootstrap inflight show ID --payload` prints a message."

// withUnfinished adds the number of messages in the node's mirror to the reason for a superseded node. Their senders may have an acknowledgement.
func (r *runner) withUnfinished(ctx context.Context, reasons []health.Reason) []health.Reason {
	list, err := r.Host().Mirror().InFlight(ctx, "")
	count := 0
	for i := range list.Entries {
		if id := list.Entries[i].MessageID; !ports.IsMemo(id) || cluster.IsMember(id) {
			count++
		}
	}
	if err != nil || count == 0 {
		return reasons
	}
	if len(reasons) == 0 {
		reasons = []health.Reason{{Code: health.Superseded, Level: health.Degraded, Node: r.nodeID, Text: r.nodeID + " has left the cluster", Remedy: rescueMessages}}
	}
	reasons[0].Text += fmt.Sprintf("; unfinished messages on it that the newer cluster may lack: %d", count)
	return reasons
}

// restoreGrace is how long a restored master may take to begin with its backup.
const restoreGrace = 3 * time.Second

// watchRestore follows a restore until this node or another has applied it, and reports a backup that is not used.
func (r *runner) watchRestore(ctx context.Context) {
	defer r.problems.Set(health.RestoreUnused.String(), nil)
	report := func(cause, remedy string) {
		text := "the mirror in the backup on " + r.nodeID + " was not restored, because " + cause
		r.problems.Set(health.RestoreUnused.String(), []health.Reason{{Code: health.RestoreUnused, Level: health.Degraded, Text: text, Remedy: remedy}})
	}
	for since := time.Now(); r.restore.Pending() && wait.Sleep(ctx, time.Second); {
		if err := r.observeRestore(ctx); err != nil {
			r.log.Debug("the state of the restore is not known yet", "error", err)
		}
		if !r.isPassedOver(ctx) {
			since = time.Now()
		} else if time.Since(since) >= restoreGrace {
			report("a node without it has become master", "Until the cluster has work of its own, a `bootstrap handover` to "+r.nodeID+" restores it. "+
				"To continue without the backup, run `bootstrap accept-loss` there.")
		}
	}
	for r.restore.Unused() && wait.Sleep(ctx, time.Second) {
		report("the cluster already had one", backup.UnusedRemedy)
	}
}

// isPassedOver reports whether this node has a backup to restore, while another leads and has had no work.
func (r *runner) isPassedOver(ctx context.Context) bool {
	if role := r.Host().Role(); !r.restore.Pending() || role.Role == contract.RoleMaster || role.MasterID == "" {
		return false
	}
	blank, err := r.isMirrorBlank(ctx)
	return err == nil && blank
}

// isMirrorBlank reports whether the backup may still replace the mirror.
func (r *runner) isMirrorBlank(ctx context.Context) (bool, error) {
	all, err := r.Host().Mirror().InFlight(ctx, "")
	if err != nil {
		return false, err
	}
	plugin, up := r.Host().Mirror().Plugin()
	if !up || !all.State.InSync {
		return false, errors.New("the mirror is not in sync")
	}
	return r.restore.MayReplace(ctx, plugin, all.Entries)
}

// AbandonBackup implements control.Node.
func (r *runner) AbandonBackup(ctx context.Context) (bool, error) {
	if r.isPassedOver(ctx) {
		if err := r.restore.Observe(nil); err != nil {
			return false, err
		}
	}
	return r.restore.Abandon()
}

func (r *runner) observeRestore(ctx context.Context) error {
	if blank, err := r.isMirrorBlank(ctx); err != nil || blank {
		return err
	}
	memo, err := r.Host().Mirror().InFlight(ctx, ports.RestoredMemo)
	switch {
	case err != nil || !memo.State.InSync:
		return err
	case len(memo.Entries) == 0:
		return r.restore.Observe(nil)
	}
	return r.restore.Observe(memo.Entries[0].Payload)
}
