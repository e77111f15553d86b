package host

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// longestSilence caps the growing interval at which the lack of a master is logged.
const longestSilence = 10 * time.Minute

// logLeader logs for which master this node waits, or that there is none. Changes of its own role are logged elsewhere.
func (n *Node) logLeader(ctx context.Context) {
	firstSilence := 2 * max(n.opt.Election.Patience, time.Second) // an election takes slightly more than the detection time
	silence := firstSilence
	var logged contract.RoleReport
	for {
		role, changed := n.election.role()
		var vacant <-chan time.Time
		switch {
		case role.Role == contract.RoleMaster:
			silence = firstSilence
		case role.MasterID != "":
			if logged.MasterID != role.MasterID || logged.MasterTerm != role.MasterTerm {
				n.log.Info("another node leads", "master", role.MasterID, "master_term", role.MasterTerm.String())
			}
			silence = firstSilence
		default:
			if logged.Role == 0 && role.Role != 0 {
				n.log.Info("listening for a master", "at_most", n.opt.Election.Patience.String())
			}
			vacant = time.After(silence)
		}
		if role.Role != 0 {
			logged = role
		}
		select {
		case <-changed:
		case <-vacant:
			now, _ := n.election.role()
			n.log.Warn("nobody leads", "reason", now.Reason)
			silence = min(3*silence, max(firstSilence, longestSilence))
		case <-ctx.Done():
			return
		}
	}
}
