package cachesync_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
)

// willingQuorum records every set at once.
type willingQuorum struct{}

func (willingQuorum) Record(context.Context, cachesync.Record) error { return nil }

func transientMemo() cluster.Op {
	return cluster.Op{Kind: cluster.OpReceived, MessageID: cluster.TransientMemo + "w", Payload: []byte("yes")}
}

// crashWithTail ends the term of a master with changes on its disk that no standby has.
func crashWithTail(net *network, master *node, number uint64, tail ...cluster.Op) {
	for _, other := range master.others() {
		net.cut(master.id, other.ID)
	}
	// The journal may write a second entry only after the first is committed.
	master.CommitGroup(term(number, master.id), changesOf(tail), func([]logentry.Outcome) {})
	time.Sleep(100 * time.Millisecond)
	net.kill(master)
	net.heal()
}

func noteOf(p *node, id string) string {
	return string(p.Payload(cluster.NoteMemo(id, cluster.AdoptedNote)))
}

func TestUncommittedReceptions(t *testing.T) {
	for name, c := range map[string]struct {
		quorum, async, transient bool
		// handsOver makes a third master take over before the first one returns.
		handsOver bool
		// note is that of the adopted message, or "" if it is left out.
		note string
	}{
		"with a quorum":                       {quorum: true},
		"with a quorum, two terms later":      {quorum: true, handsOver: true},
		"with an unchanged in-sync set":       {},
		"without a quorum, two terms later":   {handsOver: true, note: cluster.AdoptedLate},
		"of a transient source":               {quorum: true, transient: true, note: "2:b"},
		"of a master that waits for no other": {quorum: true, async: true, note: "2:b"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, nil)
				defer net.stop()
				if c.quorum {
					net.recorder = willingQuorum{}
				}
				if c.async {
					net.config.Mode = cachesync.Async
				}
				net.disks["a"] = newDisk()
				a, master, third := net.start("a"), net.start("b"), net.start("c")
				lead(t, a, 1)
				if c.transient {
					commit(t, a, 1, transientMemo(), cluster.Committed)
				}
				time.Sleep(time.Second)
				crashWithTail(net, a, 1, received("tail"))
				lead(t, master, 2)
				if c.handsOver {
					time.Sleep(time.Second)
					master.Follow()
					master = third
					lead(t, master, 3)
				}
				taken := adoptions(t, master)
				a = net.start("a")
				time.Sleep(5 * time.Second)

				var got, want []string
				for _, e := range taken() {
					got = append(got, e.MessageID)
				}
				if c.note != "" {
					want = []string{cluster.NoteMemo("tail", cluster.AdoptedNote), "tail"}
				}
				if !slices.Equal(got, want) || noteOf(master, "tail") != c.note || !a.State().InSync {
					t.Errorf("adopted %q with the note %q, want %q with %q; the returning node has %+v", got, noteOf(master, "tail"), want, c.note, a.State())
				}
			})
		})
	}
}

// A master that is elected with an incomplete mirror proves nothing, although there is a quorum. Neither do its successors.
func TestReceptionsAfterAnIncompleteSealAreAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		net.recorder = willingQuorum{}
		net.disks["a"] = newDisk()
		a, b, c := net.start("a"), net.start("b"), net.start("c")
		lead(t, a, 1)
		time.Sleep(time.Second)
		net.cut("a", "b")
		net.cut("a", "c")
		commit(t, a, 1, received("alone"), cluster.Committed)
		net.kill(a)
		net.heal()
		lead(t, b, 2)
		time.Sleep(time.Second)
		b.Follow()
		lead(t, c, 3)
		net.start("a")
		time.Sleep(5 * time.Second)
		if got := ids(c.Table().Entries); !slices.Equal(got, []string{"alone"}) {
			t.Errorf("in flight are %q", got)
		}
	})
}

// An adoption that was never committed belongs to a message that was. The node that it came from may have lost it by now.
func TestUncommittedAdoptionIsAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		net.recorder = willingQuorum{}
		net.disks["a"] = newDisk()
		a, b := net.start("a"), net.start("b")
		lead(t, a, 1)
		time.Sleep(time.Second)
		note := cluster.Op{Kind: cluster.OpReceived, MessageID: cluster.NoteMemo("m", cluster.AdoptedNote), Payload: []byte("1:a")}
		crashWithTail(net, a, 1, note, received("m"), received("tail"))
		lead(t, b, 2)
		net.start("a")
		time.Sleep(5 * time.Second)
		if got := ids(b.Table().Entries); !slices.Equal(got, []string{"m"}) {
			t.Errorf("in flight are %q", got)
		}
	})
}
