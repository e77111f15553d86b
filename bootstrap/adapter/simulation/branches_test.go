package simulation_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// branch is a producer in one release. Its name identifies it for the invariants.
type branch struct {
	Type, Name string
	Label      bool `yaml:",omitempty"`
	// Server is an address of its receiver, and Check selects its condition in a switch.
	Server, Check int       `yaml:",omitempty"`
	Members       []*branch `yaml:",omitempty"`
}

func (b *branch) yaml(release int) string {
	var members []string
	for i, m := range b.Members {
		switch {
		case b.Type != "switch":
			members = append(members, m.yaml(release))
		case i == len(b.Members)-1:
			members = append(members, fmt.Sprintf("{output: %s}", m.yaml(release)))
		default:
			value := []string{"this.Name.slice(-1).number()", "timestamp_unix()"}[m.Check/2%2]
			members = append(members, fmt.Sprintf("{check: '%s %% 2 == %d', output: %s}", value, m.Check%2, m.yaml(release)))
		}
	}
	text := "[" + strings.Join(members, ", ") + "]"
	if b.Members == nil {
		text = fmt.Sprintf("{name: %s, host: server-%d, release: %d}", b.Name, b.Server, release)
	} else if b.Type == "switch" {
		text = "{cases: " + text + "}"
	}
	if b.Label {
		text += ", label: " + b.Name
	}
	return "{" + b.Type + ": " + text + "}"
}

func (b *branch) clone() *branch {
	c := *b
	c.Members = nil
	for _, m := range b.Members {
		c.Members = append(c.Members, m.clone())
	}
	return &c
}

// tree returns b and everything in it, each router before its members.
func (b *branch) tree() []*branch {
	all := []*branch{b}
	for _, m := range b.Members {
		all = append(all, m.tree()...)
	}
	return all
}

func (b *branch) contains(name string) bool {
	return slices.ContainsFunc(b.tree(), func(m *branch) bool { return m.Name == name })
}

// change makes one random edit.
func (b *branch) change(r *rand.Rand, number int) {
	all := b.tree()
	at := all[r.IntN(len(all))]
	added := &branch{Type: []string{table, table, queue}[r.IntN(3)], Name: fmt.Sprint("to", number), Label: r.IntN(3) == 0, Check: r.IntN(4)}
	switch kind := r.IntN(3); {
	case at.Members == nil && (kind == 0 || at == b):
		*at = branch{Type: []string{"switch", "fallback", "all"}[r.IntN(3)], Name: fmt.Sprint("router", number), Check: at.Check, Members: []*branch{at.clone()}}
		at.Members, at.Label = slices.Insert(at.Members, r.IntN(2), added), at != b && r.IntN(2) == 0
	case at.Members == nil && kind == 1:
		at.Server++
	case at.Members == nil:
		at.Check++
	case kind == 0:
		r.Shuffle(len(at.Members), func(i, j int) { at.Members[i], at.Members[j] = at.Members[j], at.Members[i] })
	case kind == 1 && len(at.Members) > 2:
		i := r.IntN(len(at.Members))
		at.Members = slices.Delete(at.Members, i, i+1)
	default:
		at.Members = slices.Insert(at.Members, r.IntN(len(at.Members)+1), added)
	}
}

// routerOf returns the innermost router that has had both branches, not necessarily in one release.
func (p *plan) routerOf(a, b string) *branch {
	var withA, withB []*branch
	for _, r := range p.Releases {
		root := r.Producer
		if root.contains(a) {
			withA = slices.DeleteFunc(root.tree(), func(m *branch) bool { return !m.contains(a) })
		}
		if root.contains(b) {
			withB = slices.DeleteFunc(root.tree(), func(m *branch) bool { return !m.contains(b) })
		}
	}
	common := 1
	for withA[common].Name == withB[common].Name {
		common++
	}
	return withA[common-1]
}

// isServed reports whether an order has reached the branches that b requires.
func (b *branch) isServed(reached func(name string) bool) bool {
	if b.Type == "all" {
		return !slices.ContainsFunc(b.Members, func(m *branch) bool { return !m.isServed(reached) })
	}
	return reached(b.Name) || slices.ContainsFunc(b.Members, func(m *branch) bool { return m.isServed(reached) })
}
