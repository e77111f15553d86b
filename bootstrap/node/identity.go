package node

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

// identityFile, in the data folder, keeps the identity of the cluster through key rotations and restores.
const identityFile = "cluster-id"

const identityNotKept = "the identity of the cluster is not kept on this node, so a key rotation may change the keys of redelivered messages"

// identity returns what distinguishes the keys of this cluster's writes from those of other clusters. The caller holds changing.
func (e *engine) identity() func() adapter.Cluster {
	read := e.readIdentity()
	return func() adapter.Cluster {
		c := read
		if mirrored := e.mirroredIdentity.Load(); mirrored != nil {
			c.Kept = *mirrored
		}
		return c
	}
}

func (e *engine) readIdentity() adapter.Cluster {
	c, path := adapter.Cluster{Name: e.setup.cluster()}, filepath.Join(e.setup.cfg.DataDir, identityFile)
	if ring, err := keyring.Load(e.setup.cfg.FailoverKeyFile); err == nil { // a cluster may have no key
		keys := ring.Fingerprints()
		c.Derived, c.Rotating = c.Name+" "+keys[0], len(keys) > 1
	}
	kept, err := os.ReadFile(path)
	if c.Kept = cmp.Or(strings.TrimSpace(string(kept)), c.Derived); errors.Is(err, os.ErrNotExist) {
		if c.Kept == "" {
			return c
		}
		err = durable.WriteFile(path, []byte(c.Kept+"\n"))
	}
	if err != nil {
		e.log.Warn(identityNotKept, "error", err)
	}
	return c
}

// followIdentity copies the identity from the mirror until ctx ends. A node that has joined after a key rotation cannot derive it, and
// needs it when all mirrors have been lost.
func (e *engine) followIdentity(ctx context.Context) {
	for saved, pause := "", time.Second; wait.Sleep(ctx, pause); {
		mark, err := e.host().Mirror().InFlight(ctx, adapter.ClusterMark)
		if err != nil || len(mark.Entries) == 0 || string(mark.Entries[0].Payload) == saved {
			continue
		}
		identity := string(mark.Entries[0].Payload)
		e.mirroredIdentity.Store(&identity)
		e.changing.Lock()
		err = durable.WriteFile(filepath.Join(e.setup.cfg.DataDir, identityFile), []byte(identity+"\n"))
		e.changing.Unlock()
		if saved, pause = identity, time.Second; err != nil {
			e.log.Warn(identityNotKept, "error", err)
			saved, pause = "", time.Minute
		}
	}
}
