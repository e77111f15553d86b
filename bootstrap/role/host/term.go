package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/bootstrap/role/gate"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// masterTerm is one term as master, from the sealing of the mirror to the resignation.
type masterTerm struct {
	opt      *Options
	log      *slog.Logger
	gate     *gate.Gate
	election *election
	mirror   *MirrorLink
	reports  *reporter
	// positions is nil without a warm program.
	positions *positions
	// running and life are the node's, for goroutines that outlast the term.
	running *sync.WaitGroup
	life    context.Context

	workload Workload
	pass     ports.Gate
	term     contract.Term
	tally    *tally
	// plugin is the mirror that this node has sealed; nil if there is none.
	plugin contract.CacheSync
	// sealed is the workload's view of it.
	sealed *mirror
	// adopting waits for the goroutines that take over messages from returning nodes.
	adopting sync.WaitGroup
	// endedCleanly are the earlier terms that the mirror records as ended without a crash.
	endedCleanly []string
	// releaseOnce is for releaseMirror, which closes released.
	releaseOnce sync.Once
	released    chan struct{}
	// end is the deadline for ending this term cleanly, on Options.Clock. It is set before the workload is stopped.
	end time.Duration
	// repeatsUntil is zero unless the voters have been recovered.
	repeatsUntil time.Time
	// lacksTerms is set if the sealed mirror lacks all of an earlier term. missingTerm is then the number of the latest such term.
	lacksTerms  bool
	missingTerm uint64
	// runs is when the workload started; 0 before that.
	runs time.Duration
	// showing waits for the goroutine that runs the role hooks; it ends when the gate has been closed permanently.
	showing sync.WaitGroup

	maintenance maintenance
}

// Pausable is a Workload that can wait at the gate while the lease has lapsed, and continue if it is renewed in the same term. For any
// other workload a lapse ends the term.
type Pausable interface{ PausesAtGate() bool }

// start seals the mirror and starts the workload.
func (m *masterTerm) start(leading, starting context.Context, report *Change) error {
	run := ports.Run{Gate: m.pass, Mirror: ports.NoMirror{}, Unmirrored: true, RepeatsUntil: m.repeatsUntil}
	if m.opt.Part != Alone {
		run.Format = m.election.forms
	}
	began := m.opt.Clock()
	if m.opt.Mirror && !m.term.IsZero() {
		sealing, cancel := context.WithTimeout(starting, sealTimeout)
		defer cancel()
		var err error
		if report.Promoted.MirrorFrom, err = m.seal(sealing, &run); err != nil {
			return fmt.Errorf("seal the mirror under term %s: %w", m.term, err)
		}
		report.Promoted.Gap = m.mirror.Gap(m.term)
		run.Unmirrored, run.Shared, run.Finished, run.Receipt = false, m.election.mirrorShared, m.mirror.isFinished, m.mirror.receipt
		run.Payload = m.mirror.payload
		run.FinishedOf = m.mirror.finishedOf
		run.AtRest = func() { m.releaseMirror(context.WithoutCancel(leading)) }
	}
	if m.opt.Restorer != nil {
		if err := m.opt.Restorer.Apply(starting, m.plugin, m.term, &run); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
	}
	report.Promoted.MirrorLost = m.lacksTerms && !m.opt.Now().Before(run.RepeatsUntil)
	sealed := m.opt.Clock()
	if p := report.Promoted; p.After != "" {
		run.VacantSince = m.opt.Now().Add(-time.Duration(p.Detection+p.Wait+p.Claim+p.Gate) - (sealed - began))
		_, last, _ := strings.Cut(p.After, ":")
		run.Succeeds, run.FellSilent = last != m.opt.NodeID, m.election.followsSilence()
	}
	m.tally = newTally(run.Mirror, run.InFlight)
	run.Mirror = m.tally
	err := m.workload.Start(duringTakeover(starting), run)
	m.opt.Workload.afterStart(leading, err, m.opt.Workload.Hook, m.opt.Election.Hook)
	if err != nil {
		return fmt.Errorf("start of the workload: %w", err)
	}
	p := report.Promoted
	p.Seal, p.Start = Millis(sealed-began), Millis(m.opt.Clock()-sealed)
	p.InFlight, p.Replayed, p.Held, p.NewlyHeld, p.Dropped = m.tally.takenOver()
	p.InFlight, p.Held = p.InFlight+backlogSize(run.Backlog), p.Held+backlogSize(run.Backlog)
	return nil
}

// seal makes this node the mirror's writer, and gives run the mirror and its messages.
func (m *masterTerm) seal(ctx context.Context, run *ports.Run) (takenFrom string, _ error) {
	plugin, _, err := m.mirror.wait(ctx)
	if err != nil {
		return "", err
	}
	if err := m.mirror.bar(ctx, plugin); err != nil { // a node that was isolated until its promotion must seal with its peers
		return "", err
	}
	term, before := m.term, m.mirror.succession()
	lead, err := contract.LeadWithBacklog(ctx, plugin, term, record.FailedPrefix)
	if err != nil {
		return "", err
	}
	m.plugin = plugin
	m.judgeSeal(ctx, before, lead, run)
	taken := entries(lead.Entries, lead.Ended)
	if slices.ContainsFunc(taken, func(e ports.Entry) bool {
		return e.Takeovers > 1 && e.State != contract.EntryHeld && !ports.IsMemo(e.MessageID)
	}) {
		taken = entries(lead.Entries, m.withoutSurvived(ctx, lead.Ended))
	}
	run.Backlog = m.backlog(lead) //nolint:contextcheck // it lasts as long as the term
	if messages := backlogSize(run.Backlog); messages+len(taken) > 0 || lead.TakenFrom != "" {
		for i := range taken {
			if !ports.IsMemo(taken[i].MessageID) {
				messages++
			}
		}
		m.log.Info("the mirror has been taken over", "in_flight", messages, "from", lead.TakenFrom,
			"index", lead.Sealed.Index)
	}
	m.endedCleanly = endedCleanly(lead.Entries)
	m.sealed = &mirror{sync: plugin, term: term, now: m.opt.Now, lost: func(reason string) { m.gate.ShutTerm(term, reason) }}
	run.Mirror, run.InFlight = m.sealed, taken
	return lead.TakenFrom, nil
}

// standDown ends a term, in this order: it drains the workload (or aborts it, if the gate is closed), releases the mirror while the
// workload closes its resources, closes the gate, and only then resigns.
//
// If the workload cannot be stopped, standDown returns ErrNotStopped without resigning: no other node may start until this process has
// exited.
func (m *masterTerm) standDown(ctx context.Context, d departure) error {
	background := context.WithoutCancel(ctx)
	m.gate.Finish(m.term)
	ran := time.Duration(0)
	if m.runs > 0 {
		ran = m.opt.Clock() - m.runs
	}
	if m.opt.Part != Alone {
		m.election.noteEnd(ran, d, m.opt.Election.Preempt)
	}
	m.end = m.opt.Clock() + d.patience
	end, err := m.drain(background, d)
	if err != nil {
		m.gate.ShutTerm(m.term, d.reason)
		m.showing.Wait()
		d.reply(HandoverResult{}, err)
		if m.opt.Part != Alone {
			c := m.reports.change(Demotion, m.term, d.reason)
			c.Ended = &EndReport{Fate: "the work could not be stopped, so the role is given up only when the process has exited: " + err.Error()}
			m.reports.add(c)
		}
		return fmt.Errorf("%w: %w", ErrNotStopped, err)
	}
	if m.opt.Part == Alone {
		m.adopting.Wait()
		return nil
	}
	m.releaseMirror(background) // before the gate closes, so that a failed start is also recorded as a clean end
	m.gate.ShutTerm(m.term, d.reason)
	m.showing.Wait() // queue the role hooks of this term before resigning
	<-m.released
	m.election.set(func(h *health) {
		survived := h.fitness.Survived
		h.idle, h.fitness.Survived = true, slices.Concat(survived[max(0, len(survived)+1-fitness.MaxSurvived):], []uint64{m.term.Number})
	})
	ctx, cancel := context.WithTimeout(background, shutdownTimeout)
	defer cancel()
	m.election.reportLaterTerm(ctx, m.term)
	resigned := m.opt.Clock()
	err = m.election.resign(ctx, m.term, d.to)
	if err != nil {
		m.log.Warn("the resignation could not be sent; the other nodes take over after the detection time", "error", err)
	}
	m.election.doNotStand(d.reason)
	m.reportEnd(resigned, d, end)
	return nil
}

// releaseMirror ends this node's writes to the mirror, and obtains any higher term that the mirror has seen, because the mirror's own
// report may arrive after the drain. Only the first call has an effect, and it does not block. No message may be in progress.
func (m *masterTerm) releaseMirror(ctx context.Context) {
	m.releaseOnce.Do(func() {
		leads := m.pass.Check() == nil
		m.running.Go(func() {
			defer close(m.released)
			m.adopting.Wait()
			if leads {
				m.noteSurvival(ctx)
				m.awaitCopy(ctx)
			}
			m.followAgain(ctx)
		})
	})
}

// noteSurvival records in the mirror that this term ended cleanly, so that the remaining messages are not suspected of having crashed the
// node.
func (m *masterTerm) noteSurvival(ctx context.Context) {
	if m.sealed == nil || len(m.tally.unfinished()) == 0 || m.election.mirrorWaits() {
		return
	}
	m.endedCleanly = append(m.endedCleanly, m.term.String())
	terms := m.endedCleanly[max(0, len(m.endedCleanly)-mostSurvivals):]
	ctx, cancel := context.WithTimeout(ctx, survivalTimeout)
	defer cancel()
	if err := ports.WriteMemo(ctx, m.sealed, ports.SurvivedMemo, strings.Join(terms, "\n")); err != nil {
		m.log.Debug("the mirror has not recorded that this node survived the remaining messages", "error", err)
	}
}

// withoutSurvived leaves out the terms whose masters report that they have outlived them. A master that was cut off or frozen cannot
// record that in the mirror.
func (m *masterTerm) withoutSurvived(ctx context.Context, ended []contract.Term) []contract.Term {
	m.election.mu.Lock()
	survived := map[string][]uint64{m.term.Node: m.election.health.fitness.Survived}
	m.election.mu.Unlock()
	for _, peer := range (successors{m.opt, m.election, m.mirror}).reports(ctx) {
		survived[peer.Node] = peer.Survived
	}
	return slices.DeleteFunc(slices.Clone(ended), func(t contract.Term) bool { return slices.Contains(survived[t.Node], t.Number) })
}

// followAgain makes the mirror follow the next master. A hung mirror delays the takeover by at most shutdownTimeout.
func (m *masterTerm) followAgain(ctx context.Context) {
	plugin, up, _ := m.mirror.get()
	if !up || !m.election.mirrorAnswers() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	refusedBy, err := plugin.Follow(ctx)
	if err != nil {
		m.log.Warn("the mirror could not be released", "error", err)
	}
	if !refusedBy.IsZero() {
		m.election.fenced(refusedBy)
		m.election.set(func(h *health) { m.mirror.noteUnseenMaster(h, refusedBy, 2*m.mirror.unseenMasterLasts()) })
	}
}

// drain stops the workload and reports the unfinished messages.
func (m *masterTerm) drain(ctx context.Context, d departure) (*EndReport, error) {
	patience, cancel := context.WithTimeout(ctx, d.patience)
	defer cancel()
	if m.sealed != nil {
		m.running.Go(func() { m.endStandstill(patience, cancel) })
	}
	began, shared := m.opt.Clock(), m.election.mirrorShared()
	if err := m.workload.Stop(patience); err != nil {
		return nil, err
	}
	left := m.tally.unfinished()
	timedOut := d.slow.interrupted || errors.Is(patience.Err(), context.DeadlineExceeded)
	end := &EndReport{
		Drain: Millis(d.slow.took + m.opt.Clock() - began), Missed: timedOut && len(left) > 0,
		Unfinished: left[:min(len(left), maxUnfinishedNames)], UnfinishedCount: len(left), To: d.to, Outranked: d.outranked,
	}
	if len(left) == 0 {
		return end, nil
	}
	end.Fate = "they are in the mirror: the next master resumes each after its last mirrored step"
	if m.sealed != nil && !shared {
		end.Fate = "no other node is known to have them: this node resumes them if its mirror is on a disk (cachesync.store=disk). " +
			"Otherwise they are lost, unless their source delivers them again"
	}
	if !m.opt.Mirror {
		end.Fate = "there is no mirror: a source that can deliver a message again does so, any other has lost it"
	}
	m.log.Warn("messages were not finished", "count", len(left), "message_ids", end.Unfinished, "deadline_missed", end.Missed,
		"what_happens", end.Fate)
	return end, nil
}

// reportEnd reports the end of a term. After a handover it waits in the background for the successor, to include it in the report.
func (m *masterTerm) reportEnd(resigned time.Duration, d departure, end *EndReport) {
	c := m.reports.change(d.what, m.term, d.reason)
	c.Ended = end
	if d.what != HandedOver {
		m.reports.add(c)
		return
	}
	result := HandoverResult{
		Term: m.term, Drain: time.Duration(end.Drain), Missed: end.Missed, Unfinished: end.Unfinished, UnfinishedCount: end.UnfinishedCount, Fate: end.Fate,
	}
	m.running.Go(func() { m.follow(m.life, resigned, d, c, result) })
}

// follow waits for the next master after a resignation, then completes the report and replies to the caller.
func (m *masterTerm) follow(ctx context.Context, resigned time.Duration, d departure, c Change, result HandoverResult) {
	patience, succession := 2*m.opt.Election.Patience+m.opt.Election.Delay, m.election.succession
	if p := m.positions; p != nil && p.cfg.Measure != nil {
		patience, succession = patience+2*p.cfg.Timeout+positionInterval, p.succession
	}
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("no node has taken over within %s", patience))
	defer cancel()
	role, heard, err := succession(ctx, m.term)
	result.Takeover = max(0, heard-resigned)
	switch {
	case err != nil:
		err = fmt.Errorf("the role was given up, but %w; this node stands for election again", err)
	case role.Role == contract.RoleMaster:
		err = errors.New("the role was given up, but no other node took it: this node leads again, in term " + role.Term.String())
	default:
		result.To, result.NewTerm = role.MasterID, role.MasterTerm
		c.Ended.Successor, c.Ended.SuccessorTerm, c.Ended.Takeover = role.MasterID, role.MasterTerm.String(), Millis(result.Takeover)
	}
	if err != nil && d.what == HandedOver {
		m.log.Warn("the handover did not come to its end", "to", d.to, "error", err)
	}
	m.reports.add(c)
	d.reply(result, err)
}

// copyLook is how often a master that is stepping down polls the progress of its standbys.
const copyLook = 50 * time.Millisecond

// awaitCopy waits while only this node has the mirror's messages and a standby, perhaps just started, is catching up. Otherwise the
// messages would leave with this node, especially held ones, which a drain does not wait for. If a mirror in memory has no messages,
// awaitCopy records that.
func (m *masterTerm) awaitCopy(ctx context.Context) {
	if m.plugin == nil {
		return
	}
	asking, stop := context.WithTimeout(ctx, max(m.end-m.opt.Clock(), 0)+copyLook) // the drain may have used up the time
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, m.end-m.opt.Clock())
	defer cancel()
	look := time.NewTicker(copyLook)
	defer look.Stop()
	for logged := false; m.election.mirrorAnswers(); logged = true {
		mirror, err := m.plugin.Status(asking)
		inMemory := mirror.Store == "" && mirror.Group != "" // a mirror on servers has no group
		if err == nil && inMemory && mirror.Entries == 0 && mirror.State.Leading && m.mirror.Gap(m.term) == "" {
			m.mirror.recordDrained(m.term)
		}
		if asking.Err() == nil && (err != nil || mirror.Entries == 0 || !copying(mirror.Peers)) {
			return
		}
		if ctx.Err() != nil {
			m.log.Warn("no standby has received all messages in flight in time: those that only this node has are lost with it, unless its mirror is on a disk")
			return
		}
		if !logged {
			m.log.Info("this node waits until a standby has all messages in flight", "count", mirror.Entries, "at_most", (m.end - m.opt.Clock()).String())
		}
		select {
		case <-look.C:
		case <-ctx.Done():
		}
	}
}

// copying reports whether a standby is connected but none is in sync yet.
func copying(standbys []contract.MirrorPeer) bool {
	return !slices.ContainsFunc(standbys, func(p contract.MirrorPeer) bool { return p.InSync }) &&
		slices.ContainsFunc(standbys, func(p contract.MirrorPeer) bool { return p.Connected })
}

const (
	// standstill is how long a drain may be blocked waiting for standbys before it is aborted.
	standstill = 2 * time.Second
	// standstillLook is the polling interval of endStandstill.
	standstillLook = 200 * time.Millisecond
)

// endStandstill aborts a drain that cannot make progress: the mirror blocks commits until there are more standbys (cachesync.alone=wait),
// and every message in progress is waiting for a commit. It also returns when ctx ends.
func (m *masterTerm) endStandstill(ctx context.Context, end context.CancelFunc) {
	look := time.NewTicker(standstillLook)
	defer look.Stop()
	for moved := m.opt.Clock(); ; {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		now := m.opt.Clock()
		if !m.standsStill() {
			moved = now
		}
		if now-moved >= standstill {
			m.log.Warn("the mirror waits for standbys, and all that is under way for the mirror: it is left as it is (cachesync.alone=wait)")
			end()
			return
		}
	}
}

func (m *masterTerm) standsStill() bool {
	if !m.election.mirrorWaits() {
		return false
	}
	carried := uint64(0)
	for _, w := range m.workload.Status().Workflows {
		carried += w.InFlight
	}
	// The messages of a group share one commit, and others are queued behind it.
	waiting := m.sealed.waiting.Load()
	return waiting > 0 && (waiting >= int64(carried) || !m.gate.HasCalls()) && len(m.tally.unfinished()) > 0
}
