package node

import (
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/role/floating"
)

// checkFloating reads failover.floating.address. A node that starts does not fail for what its machine lacks, because an interface may
// come up later: it does not stand for election until then.
func (s *setup) checkFloating() (err error) {
	if s.cfg.Witness {
		return nil
	}
	if s.floating, err = floating.Parse(s.cfg.FloatingAddress); err == nil && s.checkOnly {
		_, err = floating.Resolve(s.floating)
	}
	if err != nil {
		return s.placed("failover.floating.address: " + err.Error())
	}
	if len(s.floating) > 0 && s.cfg.WithoutAdapter && !s.cfg.Workload.Enabled() && s.cfg.ClusterName == "" {
		return errors.New("cluster.name: without an adapter the cluster has no default name; set it")
	}
	return nil
}
