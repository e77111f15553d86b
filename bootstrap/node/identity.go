package node

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

// identityFile, in the data folder, keeps the identity of the cluster through key rotations and restores.
const identityFile = "cluster-id"

// identity returns what distinguishes the keys of this cluster's writes from those of other clusters.
func (e *engine) identity() adapter.Cluster {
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
		e.log.Warn("the identity of the cluster is not kept on this node, so a key rotation may change the keys of redelivered messages", "error", err)
	}
	return c
}
