package host

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// The failover plugin is checked every electionLook. It counts as hung after two heartbeat intervals without an answer (at least minMute),
// and is killed after the detection time (at least minHang). Kills are at least killPause apart, because a plugin that dies five times
// within a minute is not restarted, and the node exits.
const (
	electionLook = time.Second
	minMute      = 5 * time.Second
	minHang      = 10 * time.Second
	killPause    = 20 * time.Second
)

// watch restarts a hung failover plugin, without which this node could never be promoted. It counts ticks instead of measuring
// time, so that a pause of this process is not blamed on the plugin.
func (e *election) watch(ctx context.Context, opt ElectionOptions) {
	ticker := time.NewTicker(electionLook)
	defer ticker.Stop()
	mute := max(2*opt.Delay, minMute)
	hangs := max(opt.Patience, mute, minHang)
	var (
		answers      uint64
		silent, next time.Duration
	)
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		_, up, _ := e.link.get()
		if now := e.answers.Load(); !up || now != answers {
			answers, silent = now, 0
			if e.setMute(false) && up {
				e.log.Info("the election plugin answers again")
			}
			continue
		}
		silent += electionLook
		if silent >= mute && e.setMute(true) {
			e.log.Error("the election plugin does not answer; this node cannot lead until it does, and the plugin is restarted if it stays silent",
				"silent_for", silent.String())
		}
		// Do not kill a master's plugin while its lease can still be renewed.
		if silent < hangs || e.gate.State().Opened || e.clock() < next || opt.Kill == nil {
			continue
		}
		next = e.clock() + killPause
		e.log.Error("the election plugin hangs; it is killed, and started again", "silent_for", silent.String())
		opt.Kill(fmt.Sprintf("it has not answered for %s", silent))
	}
}

// longestSilence caps the growing interval at which the lack of a master is logged.
const longestSilence = 10 * time.Minute

// logLeader logs for which master this node waits, or that there is none. Changes of its own role are logged elsewhere.
func (e *election) logLeader(ctx context.Context, opt ElectionOptions) {
	firstSilence := 2 * max(opt.Patience, time.Second) // an election takes slightly more than the detection time
	silence := firstSilence
	var logged contract.RoleReport
	for {
		role, changed := e.role()
		var vacant <-chan time.Time
		switch {
		case role.Role == contract.RoleMaster:
			silence = firstSilence
		case role.MasterID != "":
			if logged.MasterID != role.MasterID || logged.MasterTerm != role.MasterTerm {
				e.log.Info("another node leads", "master", role.MasterID, "master_term", role.MasterTerm.String())
			}
			silence = firstSilence
		default:
			if logged.Role == 0 && role.Role != 0 {
				e.log.Info("listening for a master", "at_most", opt.Patience.String())
			}
			vacant = time.After(silence)
		}
		if role.Role != 0 {
			logged = role
		}
		select {
		case <-changed:
		case <-vacant:
			now, _ := e.role()
			e.log.Warn("nobody leads", "reason", now.Reason)
			silence = min(3*silence, max(firstSilence, longestSilence))
		case <-ctx.Done():
			return
		}
	}
}
