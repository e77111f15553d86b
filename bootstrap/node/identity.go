package node

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

// identityFile, in the data folder, keeps the identity of the cluster through key rotations and restores.
const identityFile = "cluster-id"

// identity distinguishes the keys of this cluster's writes from those of other clusters. It is derived from the name and the first key, so
// that all nodes find the same one without a mirror. The mirror records it once a new node could derive another one.
type identity struct {
	engine *engine
	memo
	name   string
	stored replicated.Value
	// kept is what this node derived first, or has from the mirror or a backup. It is empty without a key.
	kept atomic.Pointer[string]
}

func newIdentity(e *engine) *identity {
	i := &identity{engine: e, memo: e.memo(adapter.ClusterPath), name: e.setup.cluster()}
	i.stored = replicated.Value{
		File: filepath.Join(e.setup.cfg.DataDir, identityFile), Memo: i, Set: &e.setup.values, Line: true, Encode: func() string { return *i.kept.Load() },
		Report: i.report, Merge: func(text string, _ replicated.Source) error {
			i.kept.Store(new(cmp.Or(text, *i.kept.Load())))
			return nil
		},
	}
	derived, _ := i.derive()
	i.kept.Store(&derived)
	err := i.stored.LoadFile()
	if err != nil || *i.kept.Load() == "" { // an unreadable file may have the right identity
		i.stored.File = ""
	}
	if err = errors.Join(err, i.stored.SaveFile()); err != nil {
		i.report(err)
	}
	return i
}

// derive returns what a new node would find. rotating is set if another node may already use the next key.
func (i *identity) derive() (derived string, rotating bool) {
	ring, err := keyring.Load(i.engine.setup.cfg.FailoverKeyFile)
	if err != nil { // a cluster may have no key
		return "", false
	}
	keys := ring.Fingerprints()
	return i.name + " " + keys[0], len(keys) > 1
}

func (i *identity) cluster() adapter.Cluster {
	return adapter.Cluster{Name: i.name, Kept: *i.kept.Load()}
}

func (i *identity) follow(ctx context.Context) { i.stored.Follow(ctx, time.Second) }

func (i *identity) report(err error) {
	i.engine.log.Warn("the identity of the cluster is not kept on this node, so a key rotation may change the keys of redelivered messages", "error", err)
}

// SaveState writes the memo once, when keys depend on it and a new node needs it.
func (i *identity) SaveState(ctx context.Context, kept string) error {
	if memory := i.memory(); memory == nil || memory.Recall(i.memo.name) != "" {
		return nil
	}
	if derived, rotating := i.derive(); derived == kept && !rotating {
		return nil
	}
	return i.memo.SaveState(ctx, kept)
}
