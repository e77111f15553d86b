package rollout

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// deployChannel adds a word to the release of a node.
func (w *world) deployChannel(i int, word string) *Deployment {
	n := &w.nodes[i]
	if n.deployment != nil {
		return nil
	}
	if w.deploy(i, n.record.Digest+word, time.Duration(i)*time.Hour); n.deployment != nil {
		n.deployment.record.Channel = word
		n.deployment.BuildOn(n.record)
	}
	return n.deployment
}

// Teams deploy through any node, and each request may be delayed for any time. No deployment that has succeeded is lost, and one that
// reports that nothing was changed has left no trace.
func TestChannelDeploymentsLoseNothing(t *testing.T) {
	results := map[Phase]int{}
	for seed := range uint64(2000) {
		w, random := newWorld(t, fmt.Sprint("seed ", seed)), rand.New(rand.NewPCG(seed, 0))
		begun := map[string]*Deployment{}
		for n := range 150 {
			switch i, event := random.IntN(3), random.IntN(20); {
			case event == 0:
				word := fmt.Sprintf("<%d>", n)
				if d := w.deployChannel(i, word); d != nil {
					begun[word] = d
				}
			case event < 4:
				w.poll(i, true)
			default:
				w.step(i, false)
			}
		}
		stays := w.settle()
		for word, d := range begun {
			results[d.Phase()]++
			if arrived := strings.Contains(stays, word); arrived != (d.Phase() == Active) && d.Phase() != Superseded {
				t.Fatalf("%s: %s ends in phase %d, and the release is %s", w.name, word, d.Phase(), stays)
			}
		}
	}
	if results[Active] < 2000 || results[Overtaken] < 100 || results[Outdated] == 0 {
		t.Errorf("too few cases: %v", results)
	}
}

// Two nodes do not reach each other, so their deployments begin at different nodes. Answers are lost, and claims expire.
func TestChannelDeploymentsInAPartition(t *testing.T) {
	results := map[Phase]int{}
	for seed := range uint64(4000) {
		w, random := newWorld(t, fmt.Sprint("seed ", seed)), rand.New(rand.NewPCG(seed, 0))
		begun := map[string]*Deployment{}
		for n := range 200 {
			switch i, event := random.IntN(3), random.IntN(100); {
			case n == 0, event < 2:
				w.isolated = [3]bool{true, true, true}
				w.isolated[i] = false
			case event == 2:
				w.isolated = [3]bool{}
			case event < 6:
				w.now = w.now.Add(ClaimLifetime)
			case event < 14:
				word := fmt.Sprintf("<%d>", n)
				if d := w.deployChannel(i, word); d != nil {
					begun[word] = d
				}
			case event < 30:
				w.poll(i, true)
			default:
				w.step(i, event == 30)
			}
		}
		stays := w.settle()
		for word, d := range begun {
			results[d.Phase()]++
			arrived, changedNothing := strings.Contains(stays, word), slices.Contains([]Phase{Refused, Overtaken, Outdated}, d.Phase())
			if d.Phase() == Active && !arrived || changedNothing && arrived {
				t.Fatalf("%s: %s ends in phase %d, and the release is %s", w.name, word, d.Phase(), stays)
			}
		}
	}
	if results[Active] < 4000 || results[Overtaken] < 100 || results[Superseded] == 0 {
		t.Errorf("too few cases: %v", results)
	}
}

func TestInherit(t *testing.T) {
	older, newer := Channels{"shop": {"1"}}, Channels{"shop": {"2", "1"}}
	reloaded := func(serial int64, c Channels) Record {
		return Record{Serial: serial, Digest: "orders"}.WithChannels(c, c)
	}
	deployed := reloaded(9, newer)
	deployed.Deployed = true
	for name, c := range map[string]struct {
		own   Record
		peers []Peer
		want  Channels
	}{
		"an adopted release":      {Adopt("orders"), []Peer{{Master: true, Record: reloaded(5, newer)}}, newer},
		"the newest":              {reloaded(0, nil), []Peer{{Record: reloaded(6, newer)}, {Record: reloaded(5, older)}}, newer},
		"a missed deployment":     {reloaded(7, older), []Peer{{Master: true, Record: reloaded(5, newer)}}, newer},
		"not from a standby":      {reloaded(5, newer), []Peer{{Record: reloaded(7, older)}}, nil},
		"not from a new master":   {reloaded(5, newer), []Peer{{Master: true, Record: reloaded(7, nil)}}, nil},
		"not during a deployment": {deployed, []Peer{{Master: true, Record: reloaded(5, older)}}, nil},
		"not of another release":  {Record{Digest: "edited"}, []Peer{{Master: true, Record: reloaded(5, newer)}}, nil},
		"not twice":               {reloaded(0, newer), []Peer{{Master: true, Record: reloaded(5, newer)}}, nil},
	} {
		got := View{Own: c.own, Peers: c.peers}.Inherit()
		if (got == nil) != (c.want == nil) || got != nil && (!reflect.DeepEqual(got.Channels(), c.want) || got.Adopted() != c.own.Adopted()) {
			t.Errorf("%s: got %+v, want %v", name, got, c.want)
		}
	}
}

// After a reload of the master, a node that has missed the deployment of a channel no longer follows it.
func TestWholeReleaseFromNodeThatLacksAChannel(t *testing.T) {
	base, reloaded := Record{Serial: 1, Digest: "old"}, Record{Serial: 3, Digest: "new"}
	for master, want := range map[Record]Phase{reloaded: Claiming, reloaded.WithChannels(nil, Channels{"shop": {"old"}}): Outdated} {
		d := NewDeployment(Record{Digest: "edited"}, []string{"standby", "master"}, time.Time{})
		d.BuildOn(base)
		d.Step(Answer{Record: base})
		if d.Step(Answer{Record: master}); d.Phase() != want {
			t.Errorf("with %+v the phase is %d, want %d", master, d.Phase(), want)
		}
	}
}

func TestChannelsOfRecords(t *testing.T) {
	var c Channels
	for i := range ChannelVersions + 2 {
		c = c.Deployed("shop", strconv.Itoa(i))
	}
	if want := (Channels{"shop": {"6", "5", "4", "3", "2"}}); !reflect.DeepEqual(c, want) {
		t.Fatal(c)
	}
	for _, after := range []Channels{c, c.RolledBack("shop"), c.Deployed("bank", "7"), c.RolledBack("bank"), c.Without([]string{"shop"})} {
		r := Record{}.WithChannels(c, after)
		if got, undone := r.Channels(), r.Undo("x").Channels(); !reflect.DeepEqual(got, after) || !reflect.DeepEqual(undone, c) {
			t.Errorf("%s has %v, and %v when it is undone", r.History, got, undone)
		}
	}
	if r := (Record{}).WithChannels(nil, Channels{}); r != (Record{}) {
		t.Errorf("a record without channels differs from that of an older node: %+v", r)
	}
}
