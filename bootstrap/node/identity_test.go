package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

type identifiedMirror struct{ contract.CacheSync }

func (identifiedMirror) Entries(_ context.Context, id string) (list contract.EntryList, _ error) {
	if id == adapter.ClusterMark {
		list.Entries = make([]contract.ListedEntry, 1)
		list.Entries[0].Payload = []byte("shop old")
	}
	return list, nil
}

// The node has joined after a key rotation. If all mirrors are lost, it leads with what it has kept.
func TestNewNodeKeepsTheIdentityOfTheMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, dir := idleRunner(), t.TempDir()
		r.engine.host, r.setup.cfg.DataDir, r.setup.cfg.FailoverKeyFile = r.Host, dir, filepath.Join(dir, "key")
		if err := os.WriteFile(r.setup.cfg.FailoverKeyFile, keyring.Generate().Text(), 0o600); err != nil {
			t.Fatal(err)
		}
		prepared := r.engine.identity()
		r.Host().MirrorUp(identifiedMirror{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r.engine.followIdentity(ctx)
		restarted := (&engine{setup: r.setup}).identity()
		if prepared().Kept != "shop old" || restarted().Kept != "shop old" {
			t.Errorf("the standby has %+v, and after a restart %+v", prepared(), restarted())
		}
	})
}
