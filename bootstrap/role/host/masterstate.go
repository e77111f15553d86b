package host

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// masterState holds the state of one term as master: its gate, mirror and workload.
type masterState struct {
	workload Workload
	gate     ports.Gate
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
	// runs is when the workload started; 0 before that.
	runs time.Duration
	// showing waits for the goroutine that runs the role hooks; it ends when the gate has been closed permanently.
	showing sync.WaitGroup
}

// Pausable is a Workload that can wait at the gate while the lease has lapsed, and continue if it is renewed in the same term. For any
// other workload a lapse ends the term.
type Pausable interface{ PausesAtGate() bool }

// work seals the mirror, starts the workload and waits for the end of the term. leading is cancelled when the gate closes permanently, and
// stop when the node is asked to shut down. The error is why the workload could not start or, on a node without an election, why it failed.
func (n *Node) work(leading, stop context.Context, m *masterState, healthy func()) (departure, error) {
	n.setPhase(PhasePromoted, "")
	// A shutdown cancels a start in progress. A running workload is not cancelled, so that it can drain.
	starting, cancel := context.WithCancel(leading)
	defer cancel()
	defer context.AfterFunc(stop, func() {
		n.gate.Finish(m.term) // nothing may wait for the lease now
		cancel()
	})()
	if r, ok := m.workload.(Pausable); !ok || !r.PausesAtGate() {
		n.gate.Finish(m.term)
	}
	report := n.promotionReport(m.term)
	if err := n.start(leading, starting, m, &report); err != nil {
		if n.opt.Part != Alone {
			report.Promoted.Failed = err.Error()
			n.report(report)
		}
		if starting.Err() != nil {
			return n.ending(leading, stop), nil // not the workload's fault
		}
		return departure{what: Demotion, reason: err.Error(), patience: n.opt.Workload.StopTimeout, setback: true}, loggedError{err}
	}
	healthy()
	m.runs = n.opt.Clock()
	n.serving.Store(m)
	defer n.serving.Store(nil)
	n.setPhase(PhaseRunning, "")
	if n.opt.Part != Alone {
		n.report(report)
	}
	adopting, noMore := context.WithCancel(leading)
	n.adopt(adopting, m)
	n.conclude(adopting, m)
	d := n.await(leading, stop, failures(m.workload))
	noMore()
	switch {
	case d.what == HandedOver:
		n.log.Info("the role is handed over: nothing new is received, what is under way is finished", "to", d.to, "reason", d.reason)
	case stop.Err() != nil:
		n.log.Info("this node is stopping: nothing new is received, what is under way is finished", "at_most", d.patience.String())
	}
	if n.opt.Part == Alone {
		return d, d.failure // no other node can take over
	}
	return d, nil
}

// start seals the mirror and starts the workload.
func (n *Node) start(leading, starting context.Context, m *masterState, report *Change) error {
	run := ports.Run{Gate: m.gate, Mirror: ports.NoMirror{}, Unmirrored: true}
	if n.opt.Part != Alone {
		run.Forms = n.election.forms
	}
	began := n.opt.Clock()
	if n.opt.Mirror && !m.term.IsZero() {
		sealing, cancel := context.WithTimeout(starting, sealTimeout)
		defer cancel()
		var err error
		if run.Mirror, run.InFlight, report.Promoted.MirrorFrom, err = n.seal(sealing, m); err != nil {
			return fmt.Errorf("seal the mirror under term %s: %w", m.term, err)
		}
		report.Promoted.Gap = n.mirror.Gap(m.term)
		run.Unmirrored, run.Shared, run.Finished, run.Receipt = false, n.election.mirrorShared, n.mirror.isFinished, n.mirror.receipt
		run.AtRest = func() { n.releaseMirror(context.WithoutCancel(leading), m) }
	}
	sealed := n.opt.Clock()
	if p := report.Promoted; p.After != "" {
		run.VacantSince = n.opt.Now().Add(-time.Duration(p.Detection+p.Wait+p.Claim+p.Gate) - (sealed - began))
		_, last, _ := strings.Cut(p.After, ":")
		run.Succeeds = last != n.opt.NodeID
	}
	m.tally = newTally(run.Mirror, run.InFlight)
	run.Mirror = m.tally
	err := m.workload.Start(duringTakeover(starting), run)
	n.afterStart(leading, err, n.opt.Workload.Hook, n.opt.Election.Hook)
	if err != nil {
		return fmt.Errorf("start of the workload: %w", err)
	}
	p := report.Promoted
	p.Seal, p.Start = Millis(sealed-began), Millis(n.opt.Clock()-sealed)
	p.InFlight, p.Replayed, p.Held, p.Dropped = m.tally.takenOver()
	return nil
}

// await waits for the event that ends the term of a running workload.
func (n *Node) await(leading, stop context.Context, failing <-chan error) departure {
	for {
		select {
		case <-stop.Done():
			return n.ending(leading, stop)
		case <-leading.Done():
			d := n.ending(leading, stop)
			n.log.Warn("demoted: the work is stopped", "reason", d.reason)
			return d
		case d := <-n.orders:
			return d
		case err := <-failing:
			return failed(err, n.opt.Workload.StopTimeout)
		case <-n.election.wished:
			if role, _ := n.election.role(); role.Role == contract.RoleMaster && role.Handover.To != "" {
				return departure{what: HandedOver, reason: role.Handover.Reason, to: role.Handover.To, patience: n.opt.Workload.StopTimeout}
			}
		case <-n.unfit:
			if fault := n.election.checkFault(); fault != "" {
				return departure{
					what: Demotion, reason: fault, patience: n.opt.Workload.StopTimeout,
					setback: true, cooldown: n.opt.Check.Cooldown, rechecked: !n.opt.Check.OnlyMaster,
				}
			}
		}
	}
}

// ending returns the departure of a node whose gate has closed or that is shutting down.
func (n *Node) ending(leading, stop context.Context) departure {
	d := departure{what: Demotion, reason: "this node is stopping", patience: n.opt.Workload.StopTimeout}
	if leading.Err() != nil && stop.Err() == nil {
		d.reason = context.Cause(leading).Error()
	}
	return d
}

// seal makes this node the mirror's writer.
func (n *Node) seal(ctx context.Context, m *masterState) (ports.Mirror, []ports.Entry, string, error) {
	plugin, _, err := n.mirror.wait(ctx)
	if err != nil {
		return nil, nil, "", err
	}
	term, before := m.term, n.mirror.succession()
	lead, err := plugin.Lead(ctx, term)
	if err != nil {
		return nil, nil, "", err
	}
	n.mirror.reportGap(term, before.gap(lead))
	taken := entries(lead.Entries, lead.Ended)
	if len(taken) > 0 || lead.TakenFrom != "" {
		messages := 0
		for i := range taken {
			if !ports.IsMark(taken[i].MessageID) {
				messages++
			}
		}
		n.log.Info("the mirror has been taken over", "in_flight", messages, "from", lead.TakenFrom,
			"index", lead.Sealed.Index)
	}
	m.plugin = plugin
	m.endedCleanly = endedCleanly(lead.Entries)
	m.sealed = &mirror{sync: plugin, term: term, now: n.opt.Now, lost: func(reason string) { n.gate.ShutTerm(term, reason) }}
	return m.sealed, taken, lead.TakenFrom, nil
}

// standDown ends a term, in this order: it drains the workload (or aborts it, if the gate is closed), releases the mirror while the
// workload closes its resources, closes the gate, and only then resigns.
//
// If the workload cannot be stopped, standDown returns errNotStopped without resigning: no other node may start until this process has
// exited.
func (n *Node) standDown(ctx context.Context, m *masterState, d departure) error {
	n.setPhase(PhaseStopping, "")
	background := context.WithoutCancel(ctx)
	n.gate.Finish(m.term)
	ran := time.Duration(0)
	if m.runs > 0 {
		ran = n.opt.Clock() - m.runs
	}
	n.noteEnd(ran, d)
	m.end = n.opt.Clock() + d.patience
	end, err := n.drain(background, m, d)
	if err != nil {
		n.gate.ShutTerm(m.term, d.reason)
		m.showing.Wait()
		d.reply(HandoverResult{}, err)
		if n.opt.Part != Alone {
			c := n.change(Demotion, m.term, d.reason)
			c.Ended = &EndReport{Fate: "the work could not be stopped, so the process ends without giving the role up: " + err.Error()}
			n.report(c)
		}
		return fmt.Errorf("%w: %w", errNotStopped, err)
	}
	if n.opt.Part == Alone {
		m.adopting.Wait()
		return nil
	}
	n.releaseMirror(background, m) // before the gate closes, so that a failed start is also recorded as a clean end
	n.gate.ShutTerm(m.term, d.reason)
	m.showing.Wait() // queue the role hooks of this term before resigning
	<-m.released
	n.election.set(func(h *health) { h.idle = true })
	ctx, cancel := context.WithTimeout(background, shutdownTimeout)
	defer cancel()
	n.election.reportLaterTerm(ctx, m.term)
	resigned := n.opt.Clock()
	err = n.election.resign(ctx, m.term, d.to)
	if err != nil {
		n.log.Warn("the resignation could not be sent; the other nodes take over after the detection time", "error", err)
	}
	n.doNotStand(d.reason)
	n.reportEnd(m.term, resigned, d, end)
	return nil
}

// releaseMirror ends this node's writes to the mirror, and obtains any higher term that the mirror has seen, because the mirror's own
// report may arrive after the drain. Only the first call has an effect, and it does not block. No message may be in progress.
func (n *Node) releaseMirror(ctx context.Context, m *masterState) {
	m.releaseOnce.Do(func() {
		leads := m.gate.Check() == nil
		n.running.Go(func() {
			defer close(m.released)
			m.adopting.Wait()
			if leads {
				n.noteSurvival(ctx, m)
				n.awaitCopy(ctx, m)
			}
			n.followAgain(ctx)
		})
	})
}

// noteSurvival records in the mirror that this term ended cleanly, so that the remaining messages are not suspected of having crashed the
// node.
func (n *Node) noteSurvival(ctx context.Context, m *masterState) {
	if m.sealed == nil || len(m.tally.unfinished()) == 0 || n.election.mirrorWaits() {
		return
	}
	m.endedCleanly = append(m.endedCleanly, m.term.String())
	terms := m.endedCleanly[max(0, len(m.endedCleanly)-mostSurvivals):]
	ctx, cancel := context.WithTimeout(ctx, survivalTimeout)
	defer cancel()
	if err := ports.WriteMark(ctx, m.sealed, ports.SurvivedMark, strings.Join(terms, "\n")); err != nil {
		n.log.Debug("the mirror has not recorded that this node survived the remaining messages", "error", err)
	}
}

// followAgain makes the mirror follow the next master. A hung mirror delays the takeover by at most shutdownTimeout.
func (n *Node) followAgain(ctx context.Context) {
	plugin, up, _ := n.mirror.get()
	if !up || !n.election.mirrorAnswers() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	refusedBy, err := plugin.Follow(ctx)
	if err != nil {
		n.log.Warn("the mirror could not be released", "error", err)
	}
	if !refusedBy.IsZero() {
		n.fenced(refusedBy)
		n.election.set(func(h *health) { n.mirror.noteUnseenMaster(h, refusedBy, 2*n.mirror.unseenMasterLasts()) })
	}
}

// drain stops the workload and reports the unfinished messages.
func (n *Node) drain(ctx context.Context, m *masterState, d departure) (*EndReport, error) {
	patience, cancel := context.WithTimeout(ctx, d.patience)
	defer cancel()
	if m.sealed != nil {
		n.running.Go(func() { n.endStandstill(patience, m, cancel) })
	}
	began, shared := n.opt.Clock(), n.election.mirrorShared()
	if err := m.workload.Stop(patience); err != nil {
		return nil, err
	}
	left := m.tally.unfinished()
	end := &EndReport{
		Drain: Millis(n.opt.Clock() - began), Missed: errors.Is(patience.Err(), context.DeadlineExceeded) && len(left) > 0,
		Unfinished: left[:min(len(left), maxUnfinishedNames)], UnfinishedCount: len(left), To: d.to,
	}
	if len(left) == 0 {
		return end, nil
	}
	end.Fate = "they are in the mirror: the next master resumes each after its last mirrored step"
	if m.sealed != nil && !shared {
		end.Fate = "no other node is known to have them: this node resumes them if its mirror is on a disk (cachesync.store=disk), else they are lost, " +
			"but for those that a source delivers again"
	}
	if !n.opt.Mirror {
		end.Fate = "there is no mirror: a source that can deliver a message again does so, any other has lost it"
	}
	n.log.Warn("messages were not finished", "count", len(left), "message_ids", end.Unfinished, "deadline_missed", end.Missed,
		"what_happens", end.Fate)
	return end, nil
}

// reportEnd reports the end of a term. After a handover it waits in the background for the successor, to include it in the report.
func (n *Node) reportEnd(term contract.Term, resigned time.Duration, d departure, end *EndReport) {
	c := n.change(d.what, term, d.reason)
	c.Ended = end
	if d.what != HandedOver {
		n.report(c)
		return
	}
	result := HandoverResult{
		Term: term, Drain: time.Duration(end.Drain), Missed: end.Missed, Unfinished: end.Unfinished, Fate: end.Fate,
	}
	n.running.Go(func() { n.follow(n.life, term, resigned, d, c, result) })
}
