package failover_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/memnet"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// An adapter file that is reloaded on one node differs from that of the other until it is reloaded there, too; each
// difference is said once.
func TestAdapterDigestIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		log := &lines{}
		old := func(cfg *failover.Config) { cfg.AdapterDigest = strings.Repeat("a", 64) }
		a := joinSet(t, network, "a", &memoryStore{}, &lines{}, nil, old)
		b := joinSet(t, network, "b", &memoryStore{}, log, nil, old)
		reload := func(m *member, letter string) {
			host := ready()
			host.AdapterDigest = strings.Repeat(letter, 64)
			m.setHost(host)
			pass(5 * delay)
		}
		const lasting = 2 * time.Minute
		said := func() int { return strings.Count(log.text.String(), "another adapter file") }
		pass(10 * delay)
		if n := said(); n != 0 {
			t.Errorf("said %d times before there was a difference", n)
		}
		reload(a, "d")
		reload(b, "d")
		reload(a, "a")
		reload(b, "a")
		pass(lasting)
		if n := said(); n != 0 {
			t.Errorf("said %d times after deployments", n)
		}
		reload(a, "b")
		pass(lasting)
		if n := said(); n != 1 || !strings.Contains(log.text.String(), "it has another adapter file (bbbbbbbb, this node has aaaaaaaa)") {
			t.Errorf("said %d times after a reload of one node:\n%s", n, log.text.String())
		}
		reload(b, "b")
		if status, err := b.Status(t.Context()); err != nil || status.Peers[0].About.AdapterDigest != strings.Repeat("b", 64) {
			t.Errorf("%+v, %v", status.Peers, err)
		}
		if n := said(); n != 1 {
			t.Errorf("said %d times after a reload of both", n)
		}
		reload(b, "c")
		pass(lasting)
		if n := said(); n != 2 {
			t.Errorf("said %d times after another difference", n)
		}
	})
}

// Each setting in which a node differs is said by itself, whatever else differs, and stands in the status until it is made equal.
func TestDifferencesAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		log := &lines{}
		joinSet(t, network, "a", &memoryStore{}, log, nil, func(cfg *failover.Config) { cfg.AdapterDigest = strings.Repeat("a", 64) })
		other := func(cfg *failover.Config) {
			cfg.AdapterDigest, cfg.Retries, cfg.Preempt, cfg.Unclean = strings.Repeat("b", 64), 5, true, false
		}
		b := joinSet(t, network, "b", &memoryStore{}, &lines{}, nil, other)
		pass(2*time.Minute + 10*delay) // another adapter file may be a deployment until then
		for _, told := range []string{
			"failover.retries=5, this node 4", "failover.preempt=true, this node false", "failover.unclean=false, this node true", "another adapter file",
		} {
			if n := strings.Count(log.text.String(), told); n != 1 {
				t.Errorf("%q is told %d times:\n%s", told, n, log.text.String())
			}
		}
		status, err := b.Status(t.Context())
		want := []cluster.Difference{
			{Setting: "failover.retries", There: "4", Here: "5"}, {Setting: "failover.preempt", There: "false", Here: "true"},
			{Setting: "failover.unclean", There: "true", Here: "false"},
		}
		if err != nil || !slices.Equal(status.Peers[0].Differences, want) {
			t.Errorf("b finds %v, %v; want %v", status.Peers, err, want)
		}
		if err := b.stop(); err != nil {
			t.Fatal(err)
		}
		b = joinSet(t, network, "b", b.store, &lines{}, nil, func(*failover.Config) {})
		pass(10 * delay)
		if status, err := b.Status(t.Context()); err != nil || len(status.Peers[0].Differences) > 0 {
			t.Errorf("when they are equal b finds %v, %v", status.Peers, err)
		}
	})
}
