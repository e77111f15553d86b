package simulation_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// TestSimulationWithDeployments adds, removes, reorders and edits services, by reloads and by restarts, among all other faults and
// operations. The steps write to one receiver that removes duplicates by key, and a second cluster with the same messages may use it too.
func TestSimulationWithDeployments(t *testing.T) { runSchedules(t, newDeployingPlan) }

// More mutations.
const (
	// positionalKeys: a key is made of the message id, the step and the number of the part.
	positionalKeys = "keys by position"
	// namelessCluster: all clusters have one identity.
	namelessCluster = "keys without the cluster"
	// lostRoute: a message continues after the service that has the recorded id now.
	lostRoute = "no recorded route"
)

func TestMutationsWithDeployments(t *testing.T) {
	findMutations(t, newDeployingPlan, map[string]string{positionalKeys: "collision:", namelessCluster: "other site:", lostRoute: "applied twice:"})
}

// The sites. North runs first.
const north, south = "north", "south"

// deployed is a service in one release. Its type is its kind (split, map, now, filter or write) and a number, and identifies it for the
// invariants. An edit changes its revision, which decides what a filter removes.
type deployed struct {
	kind, typ string
	revision  int
	hasID     bool
}

func servicesOf(release []deployed) string {
	var all []string
	for _, s := range release {
		text := fmt.Sprintf("%s: {revision: %d, calls: %s()}", s.typ, s.revision, s.kind)
		if s.hasID {
			text += ", id: " + s.typ
		}
		all = append(all, "{"+text+"}")
	}
	return "services: [" + strings.Join(all, ", ") + "]"
}

func (s deployed) removes(order string) bool {
	return s.kind == "filter" && strings.HasSuffix(order, strconv.Itoa(s.revision%4))
}

func newDeployingPlan(seed uint64) *plan {
	p, r := newPlan(seed), rand.New(rand.NewPCG(seed, 4))
	p.settings = slices.DeleteFunc(p.settings, func(s string) bool { return strings.HasPrefix(s, "services") })
	p.services, p.messages, p.idempotent, p.faultRate = nil, nil, true, 12+r.IntN(2)*18
	p.site, p.receiver = []string{north, north, north, south}[r.IntN(4)], &receiver{byKey: map[string]row{}, unmarked: map[row]bool{}}
	if p.memory = int64(r.IntN(2)) << 12; p.source != socket && r.IntN(4) == 0 {
		p.settings = append(p.settings, "acknowledge: early")
	}
	if p.source == sender {
		p.resendAt = map[string]time.Time{}
	}
	var release []deployed
	if r.IntN(4) > 0 {
		p.services, release = []string{"split"}, []deployed{{kind: "now", typ: "now"}, {kind: "split", typ: "split"}}[min(r.IntN(4), 1):]
	}
	p.drawMessages(r)
	fixed := len(release)
	for i := range 9 { // the first three changes make the first release
		release = slices.Clone(release)
		movable := func() int { return fixed + r.IntN(len(release)-fixed) }
		switch change := r.IntN(5); {
		case change == 0 || i < 3 || len(release) == fixed:
			kind := []string{"map", "now", "filter", "write", "write"}[r.IntN(5)]
			release = slices.Insert(release, fixed+r.IntN(len(release)-fixed+1), deployed{kind: kind, typ: fmt.Sprint(kind, i), hasID: r.IntN(2) == 0})
		case change == 1:
			at := movable()
			release = slices.Delete(release, at, at+1)
		case change == 2:
			a, b := movable(), movable()
			release[a], release[b] = release[b], release[a]
		default:
			release[movable()].revision++
		}
		if i >= 2 {
			p.releases, p.events[1+r.IntN(150)] = append(p.releases, release), "deploy"
		}
	}
	p.events[1+r.IntN(300)] = "fail"
	return p
}

// atOtherSite returns a plan with the same file, messages and receiver, and without faults.
func (p *plan) atOtherSite() *plan {
	other := *p
	other.site, other.events, other.faultRate, other.resendAt = north, nil, 0, maps.Clone(p.resendAt)
	return &other
}

// deploy changes to the next release or back to the one before, by a reload or with a new master.
func (w *world) deploy(t *testing.T, cfg *spec.Config) {
	t.Helper()
	release := min(w.release+1, len(w.releases)-1)
	if w.drawLocked("rollback")%5 == 0 {
		release = max(w.release-1, 0)
	}
	if w.drawLocked("how")%3 > 0 {
		w.reload(t, release)
		return
	}
	w.changeFile(release)
	w.act(t, cfg, "handover")
}

func (w *world) changeFile(release int) {
	defer w.lock()()
	w.release, w.deployments = release, append(w.deployments, release)
	w.logf(w.master, "DEPLOY %s", w.file(release))
}

func (w *world) reload(t *testing.T, release int) {
	t.Helper()
	m := w.master
	ctx, cancel := context.WithTimeout(m.ctx, 3*time.Millisecond)
	defer cancel()
	w.changeFile(release)
	_, _, err := m.adapter.Reload(ctx, w.load(t, w.path, release), m.factory)
	defer w.lock()()
	w.logf(m, "RELOADED %d: %v", release, err)
	if err != nil && m.ctx.Err() == nil && (w.producers == nil || !strings.Contains(err.Error(), "under another key")) {
		w.violate("reload: %v", err)
	}
}

type deployedService struct {
	stateless
	deployed
	master *master
}

func newDeployedService(m *master, s ports.Spec) (ports.Service, error) {
	var settings map[string]struct{ Revision int }
	err := s.Node.Decode(&settings)
	return deployedService{master: m, deployed: deployed{kind: strings.TrimRight(s.Type, "0123456789"), typ: s.Type, revision: settings[s.Type].Revision}}, err
}

func (s deployedService) Pure() bool { return s.kind != "write" }
func (deployedService) Merges() bool { return false }

func (s deployedService) Process(ctx context.Context, given ports.Batch) ([]ports.Batch, error) {
	w, b, attempt := s.master.world, given.(*batch), ports.CallOf(ctx).Attempt
	defer w.call(s.master, "%s %v", s.typ, names(b.List))()
	if s.kind == "write" && (s.master.dead || w.fails("connect", attempt.MessageID)) {
		return nil, errAway
	}
	if whole := b.List[0]; s.kind == "split" {
		b.List = slices.Clone(whole.Lines)
		for i := range b.List {
			b.List[i].Stamp, b.List[i].Trail = whole.Stamp, whole.Trail
		}
	}
	if b.List = slices.DeleteFunc(b.List, func(p part) bool { return s.removes(p.Name) }); len(b.List) == 0 {
		return nil, nil
	}
	for i := range b.List {
		p := &b.List[i]
		if slices.Contains(strings.Fields(p.Trail), s.typ) && w.isInAllReleases(s.typ) {
			w.violate("applied twice: %s has passed %s, and reaches %s", p.Name, p.Trail, s.typ)
		}
		if s.kind == "now" {
			p.Stamp = w.calls
		}
		if s.kind == "write" {
			if w.write(s.typ, *p, attempt.Key(attempt.Before+i), attempt.PartID(attempt.Before+i), attempt.Repeated); w.fails("answer", p.Name) {
				p.err = errAway
				continue
			}
		}
		p.Trail += s.typ + " "
	}
	return []ports.Batch{b}, nil
}

func (p *plan) isInAllReleases(typ string) bool {
	return !slices.ContainsFunc(p.releases, func(release []deployed) bool {
		return !slices.ContainsFunc(release, func(s deployed) bool { return s.typ == typ })
	})
}

// receiver keeps the first write of each key.
type receiver struct {
	byKey map[string]row
	// unmarked has the rows of which it has kept a copy without a mark.
	unmarked map[row]bool
}

// row is what a step of a site has written for an order.
type row struct{ site, step, order string }

func (r *receiver) has(wanted row) bool {
	return slices.Contains(slices.Collect(maps.Values(r.byKey)), wanted)
}

// startsOver is true for an operator's retry and the repeat of a failed message. An edit or a deployment may give them other keys, but at
// most one copy is unmarked.
func (w *world) startsOver(message string) bool {
	return w.operated[message] || w.givenBack[message] && (w.source == sender || w.onError == "source")
}

// write gives the receiver an order.
func (w *world) write(step string, p part, key, position string, marked bool) {
	if w.mutation == positionalKeys {
		key = w.site + step + position
	}
	own, message := row{w.site, step, p.Name}, messageOf(p.Name)
	w.logf(w.master, "write %v as %s, marked %t", own, key, marked)
	switch first, known := w.receiver.byKey[key]; {
	case known && first.site != own.site:
		w.violate("other site: %v was dropped as a duplicate of %v", own, first)
	case known && first != own:
		w.violate("collision: %v was dropped as a duplicate of %v", own, first)
	case !known && w.receiver.has(own) && (!w.startsOver(message) || !marked && w.receiver.unmarked[own]) && (step == "producer" || w.isInAllReleases(step)):
		w.violate("doubled: %v was written again under a new key, marked %t", own, marked)
	default:
		w.receiver.byKey[key], w.receiver.unmarked[own] = own, w.receiver.unmarked[own] || !marked
	}
}

// checkReceiver checks that each order has arrived, through all services that every release has, unless some release filters it.
func (w *world) checkReceiver(arrivals map[string][]arrival) {
	for _, order := range names(w.messages) {
		filtered := slices.ContainsFunc(slices.Concat(w.releases...), func(s deployed) bool { return s.removes(order) })
		if len(arrivals[order]) == 0 && !filtered && !w.dropped[messageOf(order)] {
			w.violate("loss: %s has not arrived", order)
		}
		for _, a := range arrivals[order] {
			for _, s := range w.releases[0] {
				passed := slices.Contains(strings.Fields(a.trail), s.typ) && (s.kind != "write" || w.receiver.has(row{w.site, s.typ, order}))
				if !a.onError && !passed && w.isInAllReleases(s.typ) {
					w.violate("skipped: %s has arrived without %s, after %s", order, s.typ, a.trail)
				}
			}
		}
	}
}
