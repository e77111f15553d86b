package node

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/understudy-ha/understudy/bootstrap/components/trial"
)

// FailedStoreDir returns where the node with this data folder keeps its failed messages.
func FailedStoreDir(dataDir string) string { return filepath.Join(dataDir, failedFolder) }

// Try loads an adapter file as this node would, and calls use with a trial of one of its workflows. It reads the files as they are now, not
// the release that runs. It needs no running node, and works beside one.
func (o Options) Try(ctx context.Context, adapterFile string, options trial.Options, use func(*trial.Trial) error) error {
	loaded, _ := load(o) // a developer's machine lacks the keys and networks that other properties name
	s := &assembly{setup: loaded}
	s.cfg.AdapterFile = adapterFile
	if s.cfg.LogLevel == slog.LevelInfo { // the start of each component is no news here
		s.cfg.LogLevel = slog.LevelWarn
	}
	own, err := s.readOwn()
	if err == nil {
		err = s.applyLevel(own, s.level.load(s.cfg.DataDir))
	}
	if err != nil {
		return ConfigurationError{s.secrets.Error(err)}
	}
	s.adapter = own.Config
	s.adapter.Compatibility.Level.UseForMethods()
	return s.withComponents(ctx, func() (err error) {
		factory, err := s.factory(s.adapter, s.logger(o.Stderr, func() []slog.Attr { return nil }), nil, nil) //nolint:contextcheck // a check in a plugin has a timeout of its own
		defer func() { err = errors.Join(err, factory.Close(ctx)) }()
		if err != nil {
			return ConfigurationError{s.secrets.Error(err)}
		}
		t, err := trial.New(ctx, s.adapter, factory, options)
		defer func() { err = errors.Join(err, t.Close(ctx)) }()
		if err != nil {
			return ConfigurationError{s.secrets.Error(err)}
		}
		return use(t)
	})
}
