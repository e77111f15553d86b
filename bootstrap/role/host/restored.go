package host

import "context"

// A restored backup is committed only to an empty mirror, by a master that has the backup. Any other first master would make the cluster
// discard it. So a node with an empty mirror and no backup does not lead while another node reports a backup.

func (e *election) isMirrorEmptyLocked() bool {
	return !e.health.mirror.absent && e.health.mirror.state().Position.Term.IsZero()
}

// hasBackupLocked reports whether this node would fill its mirror from a backup if it became master.
func (e *election) hasBackupLocked() bool {
	return e.isMirrorEmptyLocked() && e.restorer != nil && !e.restorer.Position().Term.IsZero()
}

// isBlankLocked reports whether this node would begin without any messages if it became master.
func (e *election) isBlankLocked() bool { return e.isMirrorEmptyLocked() && !e.hasBackupLocked() }

// lacksBackupLocked reports whether this node must leave the role to a node with a backup.
func (e *election) lacksBackupLocked() bool { return e.health.backupOn != "" && e.isBlankLocked() }

// findBackup records which other node has a backup, and reports whether this node must wait for it. A node that is down still counts,
// because it keeps its backup, but only until this node has had a mirror: that ends the restore.
func (s successors) findBackup(ctx context.Context) (mustWait bool) {
	e := s.election
	e.mu.Lock()
	blank, hadData := e.isBlankLocked(), e.health.lineage.HasData
	e.mu.Unlock()
	var holder string
	if blank {
		for _, peer := range s.reports(ctx) {
			if peer.HasBackup && (peer.Alive || !hadData) {
				holder = peer.Node
				break
			}
		}
	}
	e.revise(func(h *health) bool {
		changed := h.backupOn != holder
		h.backupOn = holder
		return changed
	})
	return holder != ""
}
