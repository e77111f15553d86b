package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/backup"
	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// WriteBackup implements control.Node. The work continues meanwhile, so the order matters: the positions of sources are copied before the
// mirror, and the failed messages after it. A message that moves in between is then in the backup twice, under one id, and never missing.
func (r *runner) WriteBackup(ctx context.Context, to io.Writer) error {
	store, err := r.engine.FailedStore()
	if err != nil {
		return err
	}
	w, data := backup.NewWriter(to, r.setup.cluster(), r.nodeID, r.Host().Role().Term.Number), os.DirFS(r.setup.cfg.DataDir)
	for _, path := range []string{release.Folder, levelName, keyFormName, identityFile, positionsFolder, tokensFolder, control.AuditFolder} {
		var except []string
		if path == positionsFolder {
			except = []string{files.CopySuffix}
		}
		if err := w.AddTree(data, path, except...); err != nil {
			return err
		}
	}
	if err := r.Host().Mirror().Snapshot(ctx, w.AddChunk); err != nil && !errors.Is(err, host.ErrNoMirror) {
		return err
	}
	index, _ := store.Index(ctx) // unreadable messages are copied, but not counted
	for _, f := range index.Messages {
		w.CountFailed(f.MessageID)
	}
	err = store.Export(func(path string, content []byte, modified time.Time) error {
		return w.AddFile(failedFolder+"/"+path, content, modified)
	})
	if err != nil {
		return err
	}
	if err := w.AddTree(data, historyFolder, ".idx"); err != nil { // an index may be newer than the copy of its segment, and is rebuilt
		return err
	}
	w.LimitFormat(component.Format(r.Host().Role().Forms))
	return w.Close()
}

// Restore is backup.Unpack for a data folder, which must be empty or missing.
func Restore(from io.ReadSeeker, dataDir string, markFor time.Duration) (m backup.Manifest, err error) {
	dir, err := openDataDir(dataDir)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	entries, err := os.ReadDir(dataDir)
	if err != nil {
		return m, err
	}
	for _, e := range entries {
		if e.Name() != "lock" && e.Name() != "lost+found" {
			return m, fmt.Errorf("data.dir: %s is in use: it contains %s; move the folder away, then restore", dataDir, e.Name())
		}
	}
	if m, err = backup.Unpack(from, dataDir, markFor); err != nil {
		return m, err
	}
	return m, release.Store{DataDir: dataDir}.MarkRestored()
}

// watchRestore follows a restore until this node or another has applied it, and reports a backup that was not used.
func (r *runner) watchRestore(ctx context.Context) {
	for r.restore.Pending() && wait.Sleep(ctx, time.Second) {
		if err := r.observeRestore(ctx); err != nil {
			r.log.Debug("the state of the restore is not known yet", "error", err)
		}
	}
	const code = "restore"
	defer r.problems.Set(code, nil)
	for r.restore.Unused() && wait.Sleep(ctx, time.Second) {
		r.problems.Set(code, []health.Reason{{
			Code: code, Level: health.Degraded, Text: "the mirror in the backup on " + r.nodeID + " was not restored, because the cluster already had one",
			Remedy: "If the cluster's mirror is the newer one, delete the folder restore in data.dir. Otherwise stop all nodes, and restore each.",
		}})
	}
}

func (r *runner) observeRestore(ctx context.Context) error {
	mirror := r.Host().Mirror()
	if all, err := mirror.InFlight(ctx, ""); len(all.Entries) == 0 || !all.State.InSync {
		return err
	}
	mark, err := mirror.InFlight(ctx, ports.RestoredMark)
	switch {
	case err != nil || !mark.State.InSync:
		return err
	case len(mark.Entries) == 0:
		return r.restore.Observe(nil)
	}
	return r.restore.Observe(mark.Entries[0].Payload)
}
