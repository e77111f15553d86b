package simulation_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
)

// operator makes the events of a plan happen.
type operator struct{ *world }

// watch acts on the events that become due, for three rounds. A round ends when none has for a while.
func (o operator) watch() {
	for round := 0; round < 3; {
		o.turn("WATCH")()
		select {
		case event := <-o.due:
			o.act(event)
		case <-time.After(40 * time.Second):
			checker(o).checkNumbers(false)
			if round++; round == o.Blackout {
				o.cutPower()
			}
			o.act([]string{"", "correct", "retry", ""}[round])
		}
	}
}

func (o operator) act(event string) {
	unlock := o.turn("EVENT " + event)
	m := o.master
	switch event {
	case "standby":
		o.alone = !o.alone
	case "full":
		o.fullUntil = time.Now().Add(20 * time.Second)
	case "upgrade":
		o.upgraded = true
	}
	if unlock(); o.Source == broker {
		o.actOnWorkers(event)
	}
	if m.isDead() {
		o.operators.Go(m.retire)
		o.promote()
		m = o.master
		o.turn("PROMOTED")()
	}
	switch event {
	case "handover":
		m.retire()
		o.promote()
	case "deploy":
		o.deploy()
	case "restart":
		o.restart(m)
	case "retry":
		o.operators.Go(func() { o.retryAll(m) })
	case "fail":
		o.operators.Go(func() { o.failOne(m) })
	case "drop":
		o.operators.Go(func() { o.dropOne(m) })
	case "correct":
		if o.correctAll(m); o.choose("handover", 2) == 0 {
			o.act("handover")
		}
	case "backup":
		o.takeBackup()
	case "restore":
		o.restore()
	}
}

func (o operator) choose(what string, among int) int {
	defer o.lock()()
	return int(o.draw(what, "") % uint64(among))
}

// flights returns the messages in flight while nothing else runs.
func (o operator) flights(m *master) map[string]adapter.Flight {
	o.turn("LOAD")()
	m.adapter.Flights() // waits for the backlog
	if o.turn("LOOK")(); m.isDead() {
		return nil
	}
	return m.adapter.Flights()
}

// deploy changes to the next release or back to the one before, by a reload or with a new master.
func (o operator) deploy() {
	release := min(o.release+1, len(o.Releases)-1)
	if o.choose("rollback", 5) == 0 {
		release = max(o.release-1, 0)
	}
	if o.changeFile(release); o.choose("how", 3) > 0 {
		o.reload()
	} else {
		o.act("handover")
	}
}

func (o operator) changeFile(release int) {
	defer o.turn(fmt.Sprint("DEPLOY ", release))()
	o.release, o.deployments = release, append(o.deployments, release)
}

func (o operator) reload() {
	m := o.master
	ctx, cancel := context.WithTimeout(m.ctx, 3*time.Millisecond)
	defer cancel()
	_, _, err := m.adapter.Reload(ctx, o.config(), m.factory)
	defer o.turn("RELOADED")()
	busy := o.Source == broker && errors.Is(err, context.DeadlineExceeded) // it is adopting a failed message
	if err != nil && !m.isDead() && !busy && (o.Releases[0].Producer == nil || !strings.Contains(err.Error(), "under another key")) {
		o.violate("reload: %v", err)
	}
}

// restart stops the workflow without waiting for long, and starts it again.
func (o operator) restart(m *master) {
	ctx, cancel := context.WithTimeout(m.ctx, time.Duration(1+o.choose("patience", 3))*time.Millisecond)
	defer cancel()
	_, _ = m.adapter.StopWorkflows(ctx, "w") // a crash may interrupt either
	o.turn("START")()
	_, _ = m.adapter.StartWorkflows(m.ctx, "w")
}

// retryAll sends every message that waits for an operator.
func (o operator) retryAll(m *master) {
	flights := o.flights(m)
	ctx, cancel := context.WithTimeout(m.ctx, 20*time.Second)
	defer cancel()
	ids := slices.Sorted(maps.Keys(flights))
	if o.choose("parts first", 2) == 0 {
		slices.Reverse(ids)
	}
	for _, id := range ids {
		held := flights[id].Activity == adapter.ActivityHeld
		if !held && flights[id].Activity != adapter.ActivityFailed || ctx.Err() != nil {
			continue
		}
		unlock := o.turn("RETRY " + id)
		o.note(retried, id)
		unlock()
		var err error
		if held {
			_, err = m.adapter.Release(ctx, id, time.Second, "operator")
		} else {
			_, err = m.adapter.RetryFailed(ctx, id)
		}
		if choice, asked := o.answer(err); asked {
			err = o.retryWith(ctx, m, id, choice)
		}
		if err != nil && !held && strings.Contains(err.Error(), "cannot continue") {
			checker(o).checkRefusedRetry(id, err)
		}
	}
}

// answer returns one of the choices that the refusal of a retry asks for.
func (o operator) answer(refusal error) (_ recovery.Choice, asked bool) {
	switch {
	case errors.Is(refusal, recovery.ErrNeedsChoice):
		resend := o.choose("resend", 2) == 0
		return recovery.Choice{Rest: !resend, Resend: resend}, true
	case refusal != nil && strings.Contains(refusal.Error(), "--from-start, or drop"):
		return recovery.Choice{FromStart: true}, true
	}
	return recovery.Choice{}, false
}

// retryWith repeats a refused retry with a choice, and returns its refusal.
func (o operator) retryWith(ctx context.Context, m *master, id string, choice recovery.Choice) error {
	unlock := o.turn(fmt.Sprintf("RETRY %s %+v", id, choice))
	o.choices[choice]++
	unlock()
	return m.adapter.RetryChosen(ctx, []string{id}, 0, choice)[0].Refused
}

const failReason = "it blocks the others"

// failOne moves a message in flight to the store.
func (o operator) failOne(m *master) {
	if ids := slices.Sorted(maps.Keys(o.flights(m))); len(ids) > 0 {
		id := ids[o.choose("fail", len(ids))]
		o.turn("FAIL " + id)()
		ctx, cancel := context.WithTimeout(m.ctx, time.Second)
		defer cancel()
		_, _ = m.adapter.Fail(ctx, id, failReason)
	}
}

// dropOne drops a message in flight.
func (o operator) dropOne(m *master) {
	flights := o.flights(m)
	if len(flights) == 0 {
		return
	}
	d := &drop{id: slices.Sorted(maps.Keys(flights))[o.choose("drop", len(flights))], term: m.term}
	for id, f := range flights {
		if strings.HasPrefix(id, d.id+"!") && f.Activity == adapter.ActivityFailed {
			d.spared = append(d.spared, id)
		}
	}
	unlock := o.lock()
	o.logf("DROP %s", d.id)
	o.drops = append(o.drops, d)
	unlock()
	ctx, cancel := context.WithTimeout(m.ctx, time.Second)
	defer cancel()
	result, err := m.adapter.Drop(ctx, d.id, adapter.DropOrder{Force: true})
	defer o.lock()()
	d.confirmed, d.refused = err == nil && !result.Pending, errors.Is(err, adapter.ErrNoSuchInFlight) && !m.isDead()
}

// correctAll edits the bad content of the failed messages in the master's store, and gives the master the time to notice.
func (o operator) correctAll(m *master) {
	flights := o.flights(m)
	unlock := o.lock()
	var ids []string
	for _, f := range m.disk().all(o.world) {
		for i, p := range partsIn(f.Payload) {
			if content := p.encode(); flights[f.MessageID].Activity == adapter.ActivityFailed && badContent.Match(content) {
				o.must(m.disk().Edit(m.ctx, f.MessageID, i, badContent.ReplaceAll(content, nil)))
				m.disk().edits = nil
				o.logf("CORRECT %s", f.MessageID)
				o.note(edited, f.MessageID)
				ids = append(ids, f.MessageID)
			}
		}
	}
	if unlock(); len(ids) == 0 {
		return
	}
	time.Sleep(2 * time.Second)
	defer o.turn("CORRECTED")()
	for _, id := range ids {
		if !m.isDead() {
			o.corrected[id] = moment{time.Now(), o.now()}
		}
	}
}

var badContent = regexp.MustCompile(`,"Bad":"\w+"`)

// settle ends the faults, and corrects and retries whatever waits, until nothing does.
func (o operator) settle() {
	unlock := o.turn("CALM")
	o.calm, o.alone, o.fullUntil = true, false, time.Time{}
	unlock()
	for len(o.due) > 0 {
		o.act(<-o.due)
	}
	m := o.master
	o.turn("START")()
	_, _ = m.adapter.StartWorkflows(m.ctx, "w") // a crash may have left it stopped
	time.Sleep(time.Second)                     // a new master reads its store
	for round := range 12 + 2*len(o.Releases) {
		if len(o.flights(m)) == 0 && o.source.isEmpty(o.plan) {
			break
		}
		o.correctAll(m)
		o.retryAll(m)
		if round > 1 && len(o.Releases) > 1 { // a held message may need a release in which its step is known
			o.changeFile((o.release + 1) % len(o.Releases))
			o.reload()
		}
		time.Sleep(70 * time.Second)
	}
	time.Sleep(2 * time.Second) // memos are removed within this time
}
