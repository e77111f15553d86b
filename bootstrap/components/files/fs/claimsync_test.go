//go:build unix

package fs

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
)

// The folder is missing, so that each sync leaves a warning.
func TestClaimsShareOnlyASyncThatFollowsThem(t *testing.T) {
	var log strings.Builder
	s, folder := &claimSync{log: slog.New(slog.NewTextHandler(&log, nil))}, filepath.Join(t.TempDir(), "missing")
	s.add(folder)
	first := s.persister()
	s.add(folder)
	second := s.persister()
	first(t.Context())
	s.add(folder)
	if second(t.Context()); strings.Count(log.String(), "\n") != 1 {
		t.Errorf("want one sync for two claims: %s", &log)
	}
	if s.persister()(t.Context()); strings.Count(log.String(), "\n") != 2 {
		t.Errorf("want another sync for the later claim: %s", &log)
	}
}

func TestAdoptedClaimIsSynced(t *testing.T) {
	var log strings.Builder
	synced := &claimSync{log: slog.New(slog.NewTextHandler(&log, nil))}
	f := &folder{config: &ConsumerConfig{Directory: filepath.Join(t.TempDir(), "missing"), Claims: NewClaims(), Sync: true, synced: synced}}
	if !f.Adopt("order"+claimSuffix, true, 0) || synced.persister() == nil {
		t.Fatal("no sync precedes the reception")
	}
	if synced.persister()(t.Context()); !strings.Contains(log.String(), "missing") {
		t.Errorf("its folder was not synced: %s", &log)
	}
}
