package node

import (
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config/interlok"
	"github.com/understudy-ha/understudy/bootstrap/config/versions"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
)

// versionsFolder is where, in the data folder, the last versions of the adapter file are kept.
const versionsFolder = "adapter-versions"

func (s *setup) versions() versions.Store {
	return versions.Store{Dir: filepath.Join(s.cfg.DataDir, versionsFolder)}
}

// identify returns the digest of an adapter file that spec.Load has read. All files that cannot be parsed count as the same.
func identify(cfg *spec.Config) string {
	if cfg == nil {
		return "unreadable"
	}
	return cfg.Digest
}

// readAdapter reads an adapter file, which may be Interlok's XML.
func (s *setup) readAdapter(file string) (*spec.Config, error) {
	return interlok.Load(file, s.cfg.Properties())
}

// loadAdapter reads the adapter file at a start. If that is still the file that a rollback has rejected, the kept version is used, or a
// crash would undo the rollback.
func (s *checker) loadAdapter() (*spec.Config, error) {
	cfg, err := s.readAdapter(s.cfg.AdapterFile)
	kept, unreadable := s.versions().Current()
	if unreadable != nil || kept == nil || kept.InsteadOf != identify(cfg) {
		return cfg, err
	}
	if s.rolledBack.Store(kept); s.checkOnly {
		s.warnings = append(s.warnings, s.rollbackWarning())
	}
	return kept.Load(s.cfg.AdapterFile)
}

// nextAdapter reads the adapter file for a reload, or else the version before the one in use, which it returns as well.
func (s *setup) nextAdapter(inUse *spec.Config, previous bool) (*spec.Config, *versions.Version, error) {
	if !previous {
		cfg, err := s.readAdapter(inUse.File)
		return cfg, nil, err
	}
	kept, err := s.versions().Previous(inUse.Digest)
	if err != nil {
		return nil, nil, err
	}
	cfg, err := kept.Load(inUse.File)
	return cfg, kept, err
}

// keepFirstVersion keeps the adapter file that the node starts with. The caller has the lock of the data folder.
func (s *setup) keepFirstVersion(log *slog.Logger) {
	if warning := s.rollbackWarning(); warning != "" {
		log.Warn(warning)
	} else if s.adapter != nil {
		s.save(s.adapter, log)
	}
}

// keepVersion records that cfg is in use after a reload. previous is nil unless that was a rollback.
func (s *setup) keepVersion(cfg *spec.Config, previous *versions.Version, log *slog.Logger) error {
	if previous == nil {
		s.rolledBack.Store(nil)
		s.save(cfg, log)
		return nil
	}
	rejected, _ := s.readAdapter(cfg.File) // it may have errors, which is a reason for a rollback
	insteadOf := identify(rejected)
	if insteadOf == cfg.Digest { // the operator has restored the file
		insteadOf = ""
	}
	err := s.versions().RollBack(previous, insteadOf)
	if s.rolledBack.Store(nil); insteadOf != "" {
		s.rolledBack.Store(previous)
	}
	if err != nil {
		return fmt.Errorf("the rollback is in effect, but was not recorded, so a restart uses %s again: %w", cfg.File, err)
	}
	return nil
}

// save only warns of an error, because the node can work without a copy of its file.
func (s *setup) save(cfg *spec.Config, log *slog.Logger) {
	if err := s.versions().Save(cfg); err != nil {
		log.Warn("the adapter file could not be kept, so reload --previous cannot return to this version", "error", err)
	}
}

// rollbackWarning is empty unless a kept version is in use in place of the adapter file.
func (s *setup) rollbackWarning() string {
	kept := s.rolledBack.Load()
	if kept == nil {
		return ""
	}
	return control.Text(fmt.Sprintf("after reload --previous this node uses the adapter file in %s, not %s; correct that file and reload", kept.Folder, s.cfg.AdapterFile))
}
