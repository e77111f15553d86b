package simulation_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

// TestSimulationWithBranches runs the real switch, fallback and all, nested in each other. Deployments add, remove, reorder, wrap and edit
// their branches, among all other faults and operations. The branches that remove duplicates share one table of keys, as in one database.
func TestSimulationWithBranches(t *testing.T) { runSchedules(t, newBranchingPlan) }

// More mutations.
const (
	// lostChoices: the branch that was chosen for a part is not recorded.
	lostChoices = "no recorded branch"
	// commonKeys: all branches get the same key.
	commonKeys = "keys without the branch"
)

func TestMutationsWithBranches(t *testing.T) {
	findMutations(t, newBranchingPlan, map[string]string{lostChoices: "rerouted:", commonKeys: "loss:", namelessCluster: "other site:"})
}

// The types of branches that write. A table removes duplicates, and a queue does not.
const table, queue = "to_table", "to_queue"

// branch is a producer in one release. Its name identifies it for the invariants.
type branch struct {
	typ, name string
	hasLabel  bool
	// server is an address of its receiver, and check selects its condition in a switch.
	server, check int
	members       []*branch
}

func (b *branch) yaml(release int) string {
	var members []string
	for i, m := range b.members {
		switch {
		case b.typ != "switch":
			members = append(members, m.yaml(release))
		case i == len(b.members)-1:
			members = append(members, fmt.Sprintf("{output: %s}", m.yaml(release)))
		default:
			value := []string{"this.Name.slice(-1).number()", "timestamp_unix()"}[m.check/2%2]
			members = append(members, fmt.Sprintf("{check: '%s %% 2 == %d', output: %s}", value, m.check%2, m.yaml(release)))
		}
	}
	text := "[" + strings.Join(members, ", ") + "]"
	if b.members == nil {
		text = fmt.Sprintf("{name: %s, host: server-%d, release: %d}", b.name, b.server, release)
	} else if b.typ == "switch" {
		text = "{cases: " + text + "}"
	}
	if b.hasLabel {
		text += ", label: " + b.name
	}
	return "{" + b.typ + ": " + text + "}"
}

func (b *branch) clone() *branch {
	c := *b
	c.members = nil
	for _, m := range b.members {
		c.members = append(c.members, m.clone())
	}
	return &c
}

// tree returns b and everything in it, each router before its members.
func (b *branch) tree() []*branch {
	all := []*branch{b}
	for _, m := range b.members {
		all = append(all, m.tree()...)
	}
	return all
}

func (b *branch) contains(name string) bool {
	return slices.ContainsFunc(b.tree(), func(m *branch) bool { return m.name == name })
}

// change makes one random edit.
func (b *branch) change(r *rand.Rand, number int) {
	all := b.tree()
	at := all[r.IntN(len(all))]
	added := &branch{typ: []string{table, table, queue}[r.IntN(3)], name: fmt.Sprint("to", number), hasLabel: r.IntN(3) == 0, check: r.IntN(4)}
	switch kind := r.IntN(3); {
	case at.members == nil && (kind == 0 || at == b):
		*at = branch{typ: []string{"switch", "fallback", "all"}[r.IntN(3)], name: fmt.Sprint("router", number), check: at.check, members: []*branch{at.clone()}}
		at.members, at.hasLabel = slices.Insert(at.members, r.IntN(2), added), at != b && r.IntN(2) == 0
	case at.members == nil && kind == 1:
		at.server++
	case at.members == nil:
		at.check++
	case kind == 0:
		r.Shuffle(len(at.members), func(i, j int) { at.members[i], at.members[j] = at.members[j], at.members[i] })
	case kind == 1 && len(at.members) > 2:
		i := r.IntN(len(at.members))
		at.members = slices.Delete(at.members, i, i+1)
	default:
		at.members = slices.Insert(at.members, r.IntN(len(at.members)+1), added)
	}
}

func newBranchingPlan(seed uint64) *plan {
	p, r := newDeployingPlan(seed), rand.New(rand.NewPCG(seed, 7))
	p.gathers, p.memory = false, 0
	root, changes := &branch{typ: table, name: "to"}, 0
	for i := range p.releases {
		root = root.clone()
		for range r.IntN(3) + min(i, 1) {
			changes++
			root.change(r, changes)
		}
		p.producers = append(p.producers, root)
	}
	p.events[1+r.IntN(100)], p.events[1+r.IntN(50)] = "fail", "fail"
	return p
}

// routerOf returns the innermost router that has had both branches, not necessarily in one release.
func (p *plan) routerOf(a, b string) *branch {
	var withA, withB []*branch
	for _, root := range p.producers {
		if root.contains(a) {
			withA = slices.DeleteFunc(root.tree(), func(m *branch) bool { return !m.contains(a) })
		}
		if root.contains(b) {
			withB = slices.DeleteFunc(root.tree(), func(m *branch) bool { return !m.contains(b) })
		}
	}
	common := 1
	for withA[common].name == withB[common].name {
		common++
	}
	return withA[common-1]
}

// keptCopy is a write that a branch has not dropped as a duplicate.
type keptCopy struct {
	row
	marked bool
	by     leaf
	// deployments is the number of those that had begun before it.
	deployments int
}

// writeToBranch gives an order to the receiver of a branch.
func (w *world) writeToBranch(to leaf, order string, m *component.Message) {
	own, key := keptCopy{row{w.site, to.name, order}, m.PossibleDuplicate, to, len(w.deployments)}, m.Key
	if w.mutation == commonKeys {
		key, _, _ = strings.Cut(key, "+")
	}
	w.logf(w.master, "write %v as %s, marked %t", own.row, key, own.marked)
	if to.typ == table {
		first, known := w.receiver.byKey[key]
		if known && first.site != own.site {
			w.violate("other site: %v was dropped as a duplicate of %v", own.row, first)
		} else if known && first.order != order {
			w.violate("collision: %v was dropped as a duplicate of %v", own.row, first)
		}
		if known {
			return
		}
		w.receiver.byKey[key] = own.row
	}
	for _, before := range w.copies {
		if before.order == order {
			w.checkSecondCopy(before, own)
		}
	}
	w.copies = append(w.copies, own)
}

// checkSecondCopy checks two copies of one order.
func (w *world) checkSecondCopy(first, second keptCopy) {
	message, common := messageOf(first.order), &branch{typ: first.by.typ, name: first.step}
	if first.step != second.step {
		common = w.routerOf(first.step, second.step)
	}
	since := append([]int{first.by.release}, w.deployments[max(first.deployments-1, 0):]...)
	removed := slices.ContainsFunc(since, func(i int) bool { return !w.producers[i].contains(first.step) || !w.producers[i].contains(common.name) })
	// A switch within another router needs a label to keep its choices through a deployment.
	recognised := common.hasLabel || common.name == w.producers[first.by.release].name || slices.Min(since) == slices.Max(since)
	switch {
	case common.typ == "all":
	case w.givenBack[message] && w.source == sender && w.interrupted: // nothing is kept of a message that its sender has got back
	case !first.marked && !second.marked:
		w.violate("mark: %v and %v are both unmarked", first.row, second.row)
	case w.startsOver(message) || removed:
	case common.typ == table && first.by.host == second.by.host:
		w.violate("doubled: %v was written again under a new key", second.row)
	case common.typ == "switch" && recognised:
		w.violate("rerouted: %v was followed by %v", first.row, second.row)
	}
}

// checkBranches checks that each order has reached the on-error, or the branches that one of the releases requires.
func (w *world) checkBranches(atOnError map[string][]arrival) {
	for _, order := range names(w.messages) {
		var has func(b *branch) bool
		has = func(b *branch) bool {
			if b.typ == "all" {
				return !slices.ContainsFunc(b.members, func(m *branch) bool { return !has(m) })
			}
			return slices.ContainsFunc(b.members, has) || slices.ContainsFunc(w.copies, func(c keptCopy) bool { return c.row == row{w.site, b.name, order} })
		}
		if !slices.ContainsFunc(w.producers, has) && atOnError[order] == nil && !w.dropped[messageOf(order)] {
			w.violate("loss: %s has not reached all its branches", order)
		}
	}
}
