package netns_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/e2e/engines"
)

func needSickMachines(t *testing.T) {
	t.Helper()
	if needNetwork(t); testing.Short() {
		t.Skip("it waits for probes for minutes: make chaos")
	}
}

// TestSickMachines checks, with each election, that each fault moves the role exactly once, and that every file arrives once.
func TestSickMachines(t *testing.T) {
	needSickMachines(t)
	for _, name := range engines.Names() {
		t.Run(name, func(t *testing.T) {
			s, _ := newEngineStage(t, name, map[string]string{
				"failover.delay": "1000", "failover.retries": "5", "failover.fitness": "true", "failover.floating.address": "10.78.0.100/24 dev eth1",
			})
			for _, node := range s.Nodes {
				s.net.must("-n", s.net.space(node.ID), "link", "add", "eth1", "up", "type", "veth", "peer", "name", "cable")
				s.net.must("-n", s.net.space(node.ID), "link", "set", "cable", "up")
			}
			if err := s.Start(); err != nil {
				t.Fatal(err)
			}
			s.movesOnce("dead-link", s.losesCarrier)
			s.movesOnce("full-output", s.fillsOutput)
			s.movesOnce("unfit-standby", s.crashesBesideUnfitStandby)
			if _, err := os.Stat("/dev/fuse"); err == nil {
				s.movesOnce("hung-output", s.hangsDuringWrites)
			}
			s.settled()
			s.end()
		})
	}
}

// movesOnce strikes the master, and waits for output from another node. It then restarts the old master, which ends the damping.
func (s *stage) movesOnce(fault string, strike func(master *cluster.Node) (repair func())) {
	s.t.Helper()
	master, journals := s.settled(), s.Journals()
	s.feed("before-"+fault, 20)
	s.drained()
	before := sum(s.promotions())
	if _, err := journals.Next(); err != nil {
		s.t.Fatal(err)
	}
	repair := strike(master)
	struck, running := time.Now(), master.Running()
	s.leads(s.others(master))
	s.feed("after-"+fault, 20)
	took := s.firstWrite(journals, s.others(master)).Sub(struck)
	s.drained()
	moves := sum(s.promotions()) - before
	if s.t.Logf("%s: %d role changes, output after %v", fault, moves, took.Round(time.Millisecond)); moves != 1 {
		s.t.Errorf("%s: %d role changes, want 1", fault, moves)
	}
	if running && !master.Running() {
		s.t.Errorf("%s: %s has exited", fault, master.ID)
	}
	repair()
	master.Kill()
	if err := master.Start(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stage) drained() {
	s.t.Helper()
	s.eventually("the input folder is empty", func() error {
		waiting, err := cluster.WaitingIn(s.In)
		if waiting > 0 {
			return fmt.Errorf("%d files wait", waiting)
		}
		return err
	})
}

func (s *stage) losesCarrier(node *cluster.Node) (repair func()) {
	s.net.must("-n", s.net.space(node.ID), "link", "set", "cable", "down")
	return func() { s.net.must("-n", s.net.space(node.ID), "link", "set", "cable", "up") }
}

func (s *stage) hangsDuringWrites(node *cluster.Node) (repair func()) {
	repair = s.hang(node, s.Out)
	s.feed("hung", 20)
	return repair
}

// fillsOutput mounts a full disk in the mount namespace of the node, which ends with its process.
func (s *stage) fillsOutput(node *cluster.Node) (repair func()) {
	s.execute("nsenter", "-m", "-t", strconv.Itoa(node.PID()), "sh", "-c", `mount -t tmpfs -o size=1 full "$0" && echo > "$0/.ballast"`, s.Out)
	return func() {}
}

// crashesBesideUnfitStandby makes the master's successor unfit first. If that node were elected, the role would move twice.
func (s *stage) crashesBesideUnfitStandby(master *cluster.Node) (repair func()) {
	fit, unfit := s.others(master)[0], s.others(master)[1] // the election prefers the greater id
	repair = s.losesCarrier(unfit)
	s.awaitStatus(master, fit.ID+" is next", func(status *controlv1.StatusResponse) bool {
		order := status.GetElection().GetOrder()
		return slices.Contains(order, fit.ID) && slices.Index(order, fit.ID) < slices.Index(order, unfit.ID)
	})
	master.Kill()
	return repair
}

func (s *stage) execute(program string, args ...string) {
	s.t.Helper()
	if out, err := exec.CommandContext(s.within(), program, args...).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", program, err, out)
	}
}

// TestClonedStandby starts a copy of the preferred standby on a fourth machine, and then kills the master.
func TestClonedStandby(t *testing.T) {
	needSickMachines(t)
	s := layOut(t, 4, nil)
	s.initialise("10.77.0.1", func(string) []string { return []string{"--members", "3"} })
	clone := s.Nodes[3]
	s.Nodes = s.Nodes[:3]
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	s.movesOnce("clone", func(master *cluster.Node) func() {
		original := s.others(master)[1]
		s.eventually("the data folder is copied", func() error { // files come and go meanwhile
			return exec.CommandContext(t.Context(), "cp", "-aT", filepath.Join(original.Dir, "data"), filepath.Join(clone.Dir, "data")).Run()
		})
		if err := clone.StartArgs("-Dnode.id="+original.ID, "bootstrap.properties"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(clone.Kill)
		s.awaitStatus(clone, "the clone has detected its original", func(status *controlv1.StatusResponse) bool {
			return strings.Contains(status.GetElection().GetObstacle(), "another node uses the id")
		})
		master.Kill()
		return clone.Kill
	})
	if strings.Contains(untraced(clone.Log), promotion) {
		t.Errorf("the clone was promoted:\n%s", untraced(clone.Log))
	}
	s.settled()
	s.end()
}
