package node

import (
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
)

// levelWarnings returns the warning of the check for an adapter file that gets an old level because it sets none.
func (s *setup) levelWarnings() []string {
	cfg := s.adapter
	if cfg == nil || cfg.SetsLevel() || cfg.Compatibility.Level.ForFiles() != "" {
		return nil
	}
	level := cfg.Compatibility.Level
	remedy := fmt.Sprintf("Add the line compatibility: %q below adapter: for the results that the manual describes; the notes list what that "+
		"changes. To keep the present results, add compatibility: %q", compatibility.Newest, level)
	if cfg.GeneratedFrom != "" {
		remedy = "For the results that the manual describes, convert the file with bootstrap import"
	}
	return []string{fmt.Sprintf("%s sets no compatibility level, so it runs as in release %s.0. For example, a message that matches no case of "+
		`a switch is dropped, and "0010".int64() in a mapping is 8. %s`, cfg.File, level, remedy)}
}

// levelNotes returns the notes of the check on other levels.
func (s *setup) levelNotes() []string {
	node := compatibility.Node{Cluster: s.cfg.ClusterLevel}
	var notes []string
	if cfg := s.adapter; cfg != nil {
		node = cfg.LevelFacts(release.ImportedMappings, components.Calculates)
		node.Cluster, node.FormerKeys = s.cfg.ClusterLevel, s.level.keys.keeps(cfg.Compatibility.Level)
		notes = slices.Concat(cfg.LevelNotes(release.ImportedMappings), s.level.keys.notes(cfg.Compatibility.Level))
	}
	node.Election, node.Plugins = s.hasElection(), len(s.cfg.Factories)+len(s.options.Agents) > 0
	node.Quorum, node.Keyed = s.cfg.FailoverMembers > 0, s.cfg.FailoverKeyFile != ""
	node.WaitsForStandby = s.cfg.Properties()["cachesync.alone"] == "wait"
	return append(notes, compatibility.Changes(node)...)
}

// lowering describes a change of the adapter file that lowers its level, if such a change needs a confirmation. Otherwise it returns "".
func (s *setup) lowering(before, after *spec.Config) string {
	from, to := before.Compatibility.Level, after.Compatibility.Level
	if !compatibility.Lowers(from, to) || control.Legacy(s.cfg, before).LowersLevelUnconfirmed {
		return ""
	}
	cause := fmt.Sprintf("the adapter file sets the compatibility level %q", to)
	if !after.SetsLevel() {
		cause = fmt.Sprintf("the adapter file sets no compatibility level and gets %q", to)
	}
	return fmt.Sprintf("%s, which lowers it from %q, so older defaults can change the results", cause, from)
}

// checkLowering returns why a reload or a deployment needs --force. A rollback needs none, because it returns to what has run before.
func (r *releases) checkLowering(next *release.Loaded, force, rollback bool) error {
	change := r.setup.lowering(r.running.Config, next.Config)
	if change == "" || force || rollback {
		return nil
	}
	return fmt.Errorf("%s; set adapter.compatibility to %q, or see the changes with --dry-run --force, and confirm them with --force",
		change, r.running.Config.Compatibility.Level)
}
