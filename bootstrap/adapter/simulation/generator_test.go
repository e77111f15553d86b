package simulation_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// dice draws one feature of a plan. Each feature has its own, so that any feature can meet any other.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool           { return d.IntN(n) == 0 }
func (d dice) pick(from ...string) string { return from[d.IntN(len(from))] }

func newPlan(seed uint64) *plan {
	p := &plan{Seed: seed, Events: map[int]string{}}
	for i, draw := range []func(dice, *plan){
		dice.ends, dice.settings, dice.services, dice.deployments, dice.branches, dice.replies, dice.messages, dice.incidents, dice.outages, dice.workers,
	} {
		draw(dice{rand.New(rand.NewPCG(uint64(ports.DigestOf(fmt.Sprint(seed, i))), 0))}, p)
	}
	maps.DeleteFunc(p.Settings, func(_, value string) bool { return value == "" })
	return p
}

func (d dice) ends(p *plan) {
	p.Source, p.Receiver = d.pick(folder, folder, folder, sender, sender, sender, socket, broker), d.pick(table, table, table, queue, queue, appended, collected)
	p.Restamps, p.Gathers, p.Twin = d.oneIn(2) && p.Source == sender, d.oneIn(8), d.oneIn(12)
	p.Groups = d.oneIn(2) && !p.Gathers
	if d.oneIn(6) {
		p.Memory = 2 << 10
	}
	p.InTurn = d.oneIn(2) && !p.Gathers && !p.Groups
	p.Runs = !d.oneIn(4) && p.Groups
}

func (d dice) settings(p *plan) {
	p.Settings = map[string]string{
		"pool": d.pick("1", "1", "1", "1", "2", "3"), "window": d.pick("", "", "", "1", "3", "8"), "max-takeovers": d.pick("0", "1", "2"),
		"retry":       d.pick("", fmt.Sprintf("{max: %d, steps: %s}", d.IntN(3), d.pick("producer", "all"))),
		"acknowledge": d.pick("", "", "early", "late"),
		"on-error": d.pick("", "", "store", "source", "{errors: {}}", fmt.Sprintf("{original: %t, services: [%s], producer: {%s: {}}}", !d.oneIn(3),
			d.pick("", "{note: {}}", "{refuse: {}}, {note: {}}"), d.pick("errors", "errors", "refuse"))),
	}
	if d.oneIn(8) {
		p.Settings["on-takeover"] = "hold"
	}
}

func (d dice) services(p *plan) {
	var all []step
	if split := d.pick("", "", "split", "split", "split", "batches"); split != "" {
		all = []step{{Type: "now"}, {Type: split}}[min(d.IntN(6), 1):]
	}
	for i := range d.IntN(4) {
		all = append(all, d.service(i))
	}
	p.Releases = []release{{Services: all}}
}

func (d dice) service(number int) step {
	return step{Type: fmt.Sprint(d.pick("map", "map", "now", "filter", "call", "write"), number), Unnamed: d.oneIn(3), Checkpoint: d.oneIn(8)}
}

// fixed returns how many services a message passes until it is split. No deployment changes those.
func (r release) fixed() int {
	return 1 + slices.IndexFunc(r.Services, func(s step) bool { return s.Type == "split" || s.Type == "batches" })
}

func (d dice) deployments(p *plan) {
	all, fixed := p.Releases[0].Services, p.Releases[0].fixed()
	for i := range max(0, d.IntN(12)-5) {
		all = slices.Clone(all)
		movable := func() int { return fixed + d.IntN(len(all)-fixed) }
		switch change := d.IntN(5); {
		case change == 0 || len(all) == fixed:
			all = slices.Insert(all, fixed+d.IntN(len(all)-fixed+1), d.service(3+i))
		case change == 1:
			at := movable()
			all = slices.Delete(all, at, at+1)
		case change == 2:
			a, b := movable(), movable()
			all[a], all[b] = all[b], all[a]
		default:
			all[movable()].Revision++
		}
		p.Releases, p.Events[1+d.IntN(150)] = append(p.Releases, release{Services: all}), "deploy"
	}
}

func (d dice) branches(p *plan) {
	if !d.oneIn(12) { // real components take longer to build
		return
	}
	root, changes := &branch{Type: table, Name: "to"}, 0
	for i := range p.Releases {
		root = root.clone()
		for range d.IntN(3) + min(i, 1) {
			changes++
			root.change(d.Rand, changes)
		}
		p.Releases[i].Producer = root
	}
}

// replies adds the services reply and again, which both respond.
func (d dice) replies(p *plan) {
	if at := d.IntN(4); d.oneIn(6) && p.Source != broker {
		for i, r := range p.Releases {
			p.Releases[i].Services = append(slices.Insert(slices.Clone(r.Services), min(at, len(r.Services)), step{Type: "reply"}), step{Type: "again"})
		}
	}
}

func (d dice) messages(p *plan) {
	refusing := []string{"producer"}
	for _, s := range p.Releases[0].Services {
		if s.kind() == "map" || s.kind() == "call" {
			refusing = append(refusing, s.Type)
		}
	}
	order := func(name string) part {
		if p.Settings["on-error"] != "source" && d.oneIn(7) { // a source would deliver bad content for ever
			return part{Name: name, Bad: d.pick(refusing...)}
		}
		return part{Name: name}
	}
	for i := range 2 + d.IntN(7) {
		m := order(fmt.Sprint("m", i))
		if p.Releases[0].fixed() > 0 {
			m.Bad = ""
			for line := range 1 + d.IntN(4) {
				m.Lines = append(m.Lines, order(fmt.Sprint(m.Name, ".", line)))
			}
		}
		p.Messages = append(p.Messages, m)
	}
}

func (d dice) incidents(p *plan) {
	kinds := []string{"crash", "crash", "handover", "restart", "retry", "retry", "drop", "fail", "correct", "standby", "full"}
	if p.Faults = d.IntN(3) * 12; d.oneIn(4) {
		kinds = kinds[4:]
	}
	for range d.IntN(9) {
		p.Events[1+d.IntN(30*len(p.Messages))] = d.pick(kinds...)
	}
}

func (d dice) outages(p *plan) {
	if d.oneIn(7) {
		p.Full = 20 * time.Second
	}
	if d.oneIn(7) {
		p.Blackout = 1 + d.IntN(3)
	}
	if at := 1 + d.IntN(100); d.oneIn(10) {
		p.Events[at], p.Events[at+1+d.IntN(40)] = "backup", "restore"
	}
	if d.oneIn(8) {
		p.Format, p.Events[1+d.IntN(100)] = 3+d.IntN(2), "upgrade"
	}
}

// workers runs the workflow of a broker on all nodes, without the settings that need a mirror.
func (d dice) workers(p *plan) {
	if p.Source != broker {
		return
	}
	maps.Copy(p.Settings, map[string]string{"nodes": "all", "window": "", "max-takeovers": "", "on-takeover": "", "acknowledge": ""})
	for _, r := range p.Releases {
		for i := range r.Services {
			r.Services[i].Checkpoint = false
		}
	}
	for range d.IntN(6) {
		p.Events[1+d.IntN(60)] = d.pick("join", "drain", "crash")
	}
}
