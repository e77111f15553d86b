package kafka_test

import (
	"errors"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

// resend sends parts as possible duplicates.
func (s sender) resend(contents ...string) {
	s.t.Helper()
	parts := s.parts(contents...)
	for _, part := range parts {
		part.PossibleDuplicate = true
	}
	must(s.t, s.try(parts...))
}

// testTwoClusters: clusters with one adapter file fence only their own old masters, and keep the markers of release 0.3.0.
func testTwoClusters(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	master := func(cluster string, term uint64) sender {
		s := newNode(t, false).producer(out, term, out.direct())
		s.host.cluster = cluster
		return s
	}
	master("", 7).send("north 0", "south 0")
	north, south := master("north", 8), master("south", 2)
	// The broker confirms a commit before readers see it, but completes it before the next. So after two, south reads that north is the owner.
	north.send("north 0")
	north.send("north 0", "north 1")
	south.resend("south 0", "south 1")
	master("south", 20).send("south 1", "south 2")
	north.send("north 2")
	for _, old := range []sender{south, master("north", 7)} {
		if err := old.try(old.parts("late")...); !errors.Is(err, component.ErrFenced) {
			t.Errorf("the old master of %s: %v", old.host.cluster, err)
		}
	}
	master("", 9).send("north 2", "north 3") // north is downgraded
	master("south", 21).send("south 2")
	out.expect("north 0", "south 0", "north 1", "south 1", "south 2", "north 2", "north 3")
}

// testMovedService: deployments move a produce service that has no id, while its messages are in doubt.
func testMovedService(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	at := func(id string) sender {
		n := newNode(t, false)
		n.env.Path = "test/channel/workflow/" + id
		return n.producer(out, 1, out.direct())
	}
	at("service-1").send("a")
	at("service-12").resend("a", "b")
	at("service-1").resend("a", "b", "c")
	out.expect("a", "b", "c")
}
