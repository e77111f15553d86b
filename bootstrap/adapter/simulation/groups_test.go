package simulation_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

func (p *producer) Grouping() ports.Grouping { return p.master.world.grouping }

// ProduceGroup continues after a refusal or not, by chance, and may lose the answer for the whole group.
func (p *producer) ProduceGroup(ctx context.Context, g ports.Group) []error {
	w, first := p.master.world, g.Writes[0].Batch.Meta(ports.MetaMessageID)
	unlock := w.lock()
	w.largestGroup = max(w.largestGroup, len(g.Writes))
	continues, lost, before := w.draw("continues", first)%2 == 0, w.fails("commit", first), len(w.arrivals)
	unlock()
	results := slices.Repeat([]error{ports.ErrNotAttempted}, len(g.Writes))
	for i, write := range g.Writes {
		results[i] = p.Produce(ctx, write.Batch)
		if results[i] != nil && (!continues || !component.IsContent(results[i])) {
			break
		}
	}
	if !lost && ctx.Err() == nil { // the drop of one message cancels the call for all
		return results
	}
	defer w.lock()()
	for i := before; i < len(w.arrivals); i++ {
		w.arrivals[i].confirmed = false
	}
	return slices.Repeat([]error{errAway}, len(g.Writes))
}

// hasAppended treats the arrivals as a file, in which the producer looks for a batch that is marked as a possible duplicate.
func (w *world) hasAppended(b *batch) bool {
	defer w.lock()()
	return w.grouping == ports.Appends && b.Meta(ports.MetaPossibleDuplicate) != "" && !slices.ContainsFunc(names(b.List), func(name string) bool {
		return !slices.ContainsFunc(w.arrivals, func(a arrival) bool { return a.name == name && !a.onError })
	})
}

// inGroups makes a folder defer acknowledgements and, like a partition, take back what follows a returned message.
func (c *consumer) inGroups(ctx context.Context, d *ports.Delivery) *ports.Delivery {
	w, id, settle, inOrder := c.master.world, d.MessageID, d.Settle, ports.CallOf(ctx).InOrder
	if w.grouping == ports.NoGroups || w.source != folder {
		return d
	}
	d.Revoked = func() bool {
		defer w.lock()()
		return c.revoked[id]
	}
	d.Settle = func(ctx context.Context, failure error) error {
		now := func() {
			_ = settle(ctx, failure) // it fails only on a node that has crashed
			defer w.lock()()
			if !c.master.dead {
				delete(c.revoked, id)
			}
		}
		unlock := w.lock()
		if failure != nil && inOrder && !c.revoked[id] {
			c.revoked = maps.Clone(c.out)
			maps.DeleteFunc(c.revoked, func(other string, _ bool) bool { return other < id })
			if !c.master.dead {
				w.revoked = c.revoked
			}
		}
		if ports.CallOf(ctx).Deferring {
			c.deferred, now = append(c.deferred, now), func() {}
		}
		unlock()
		now()
		return nil
	}
	d.Flush = func(context.Context) error {
		unlock := w.lock()
		due := c.deferred
		c.deferred = nil
		unlock()
		for _, acknowledge := range due {
			acknowledge()
		}
		return nil
	}
	return d
}

// excuseRevoked is called at a takeover.
func (w *world) excuseRevoked() {
	for id := range w.revoked {
		if _, inFlight := w.mirror.table.Entry(id); inFlight && w.isFull() {
			w.unordered[id] = true
		}
	}
	w.revoked = nil
}

func (w *world) crashOnPoison(m *master, step string, b *batch) {
	if w.poison != "" && w.poison == step+" "+b.List[0].Name && !w.calm && !m.dead {
		m.dead, w.crashed = true, true
		m.cancel()
		w.due <- "crash"
	}
}

// newGroupingPlan is newPlan with more messages, pure services and a producer that takes groups.
func newGroupingPlan(seed uint64) *plan {
	p, r := newPlan(seed), rand.New(rand.NewPCG(seed, 7))
	p.gathers, p.grouping = false, []ports.Grouping{ports.TakesGroups, ports.TakesGroups, ports.Appends}[r.IntN(3)]
	p.settings[0] = fmt.Sprintf("pool: %d, max-takeovers: %d", p.pool, r.IntN(3))
	if p.idempotent = p.grouping == ports.TakesGroups; r.IntN(2) == 0 {
		p.settings[0] += ", window: 8"
		p.idempotent = p.idempotent && r.IntN(2) == 0
	}
	p.services = slices.DeleteFunc(p.services, func(id string) bool { return id == "call" })
	var services []string
	for _, id := range p.services {
		services = append(services, fmt.Sprintf("{id: %s, %s: {}}", id, id))
	}
	p.settings[len(p.settings)-1] = "services: [" + strings.Join(services, ", ") + "]"
	for p.messages = nil; len(p.messages) < 7; p.drawMessages(r) {
		p.messages = nil
	}
	return p
}

func TestSimulationOfGroups(t *testing.T) { runSchedules(t, newGroupingPlan) }

// newPositionPlan has six messages. step refuses the one at an index, and the master crashes before a call.
func newPositionPlan(grouping ports.Grouping, step string, refused, crash int) *plan {
	p := &plan{
		seed: uint64(crash), source: folder, pool: 1, grouping: grouping, idempotent: grouping == ports.TakesGroups, services: []string{"map"},
		settings: []string{"window: 6", "services: [{id: map, map: {}}]"}, events: map[int]string{crash: "crash"},
	}
	for i := range 6 {
		p.messages = append(p.messages, part{Name: fmt.Sprint("m", i)})
	}
	p.messages[refused].Bad = step
	return p
}

// A refused message fails alone, and a file that is appended to gets no message twice, whenever the master crashes.
func TestCrashAndRefusalAtEveryPosition(t *testing.T) {
	file, largest := filepath.Join(t.TempDir(), "adapter.yaml"), 0
	for _, grouping := range []ports.Grouping{ports.TakesGroups, ports.Appends} {
		for i := range 12 {
			step, refused := []string{"map", "producer"}[i%2], i/2
			if testing.Short() && refused != 2 {
				continue
			}
			for crash, crashed := 1, true; crashed; crash++ {
				w := simulate(t, newPositionPlan(grouping, step, refused, crash), file)
				crashed, largest = w.interrupted, max(largest, w.largestGroup)
				if slices.ContainsFunc(w.stored, func(f storedMessage) bool { return f.MessageID != w.messages[refused].Name }) {
					w.violate("isolation: a sound message was stored")
				}
				if grouping == ports.Appends && len(w.arrivals) != len(w.messages) {
					w.violate("append: the file has %v", w.arrivals)
				}
				if len(w.violations) > 0 {
					t.Fatalf("grouping %d, %s refuses m%d, crash before call %d: %s", grouping, step, refused, crash, strings.Join(w.violations, "; "))
				}
			}
		}
	}
	if largest < 4 {
		t.Errorf("the largest group had %d messages", largest)
	}
}

func TestPoisonIsHeldWithoutItsGroup(t *testing.T) {
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	for i := range 12 {
		p, name := newPositionPlan(ports.TakesGroups, "", 0, 0), fmt.Sprint("m", i/2)
		p.poison = []string{"map ", "producer "}[i%2] + name
		w, held := simulate(t, p, file), map[string]bool{}
		for _, e := range w.mirror.log {
			if e.Op.Kind == cluster.OpHeld {
				held[e.Op.MessageID] = true
			}
		}
		if len(w.violations) > 0 || len(held) != 1 || !held[name] {
			t.Errorf("%s: held %v; %s", p.poison, held, strings.Join(w.violations, "; "))
		}
	}
}

func TestWhichWorkflowsGroupByDefault(t *testing.T) {
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	for _, test := range []struct {
		setting            string
		idempotent, groups bool
	}{
		{"pool: 1", true, true},
		{"pool: 2", true, true},
		{"pool: 1", false, false},
		{"window: 16", false, true},
		{"window: 1", true, false},
		{"on-takeover: hold", true, false},
		{"on-error: source", true, false},
		{"services: [{note: {}}]", true, false},
	} {
		p := &plan{source: folder, pool: 2, grouping: ports.TakesGroups, idempotent: test.idempotent, settings: []string{test.setting}}
		for i := range 100 {
			p.messages = append(p.messages, part{Name: fmt.Sprint("m", i)})
		}
		if w := simulate(t, p, file); len(w.violations) > 0 || w.largestGroup > 0 != test.groups {
			t.Errorf("%+v: the largest group had %d messages; %s", test, w.largestGroup, strings.Join(w.violations, "; "))
		}
	}
}

func TestProducerWithoutGroupsHasOneMessageAhead(t *testing.T) {
	p := &plan{source: folder, pool: 1, idempotent: true, settings: []string{"pool: 1"}}
	for i := range 30 {
		p.messages = append(p.messages, part{Name: fmt.Sprintf("m%02d", i)})
	}
	inFlight := 0
	for _, e := range simulate(t, p, filepath.Join(t.TempDir(), "adapter.yaml")).mirror.log {
		if inFlight += map[cluster.OpKind]int{cluster.OpReceived: 1, cluster.OpDone: -1}[e.Op.Kind]; inFlight > 2 {
			t.Fatalf("%s is the third message in flight", e.Op.MessageID)
		}
	}
}

// The store is full, so a refused message returns to its source, which revokes the rest of the group. The receiver has parts of that.
func TestRevokingRepeatsNoDeliveredPart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	for s := range uint64(20) {
		p := &plan{
			seed: s, source: folder, pool: 1, grouping: ports.TakesGroups, services: []string{"split"}, faultRate: 20, fullFor: time.Minute,
			settings: []string{"window: 6", "restart: {after: 0}", "services: [{id: split, split: {}}]"},
			messages: []part{{Name: "m0", Lines: []part{{Name: "m0.0", Bad: "producer"}}}},
		}
		for _, name := range []string{"m1", "m2", "m3"} {
			p.messages = append(p.messages, part{Name: name, Lines: []part{{Name: name + ".0"}, {Name: name + ".1"}, {Name: name + ".2"}}})
		}
		if w := simulate(t, p, file); len(w.violations) > 0 {
			t.Errorf("seed %d: %s", s, strings.Join(w.violations, "; "))
		}
	}
}
