package node

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/config"
)

func TestWorkerWithMetricsHasNoMirror(t *testing.T) {
	t.Parallel()
	s := &setup{cfg: &config.Config{Factories: []string{"metrics"}, CacheSyncEnabled: config.ToggleAuto}}
	if !s.mayMirror() {
		t.Error("a node with a plugin has no mirror")
	}
	if s.cfg.Worker.URLs = []string{"http://127.0.0.1:1"}; s.mayMirror() {
		t.Error("a worker has a mirror")
	}
}
