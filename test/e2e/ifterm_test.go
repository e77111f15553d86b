package e2e_test

import (
	"fmt"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

func TestPauseAndStopAreBoundToTheMaster(t *testing.T) {
	t.Parallel()
	d, first, second := openActionDesk(t)
	termOf := func(node *cluster.Node) string {
		term := askJSON(t, node, &controlv1.StatusResponse{}, "status").Term
		return fmt.Sprint(term.Number, ":", term.NodeId)
	}
	old := termOf(first)
	d.run(first, "handover")
	settled(t, d.cluster)
	commands := [][]string{{"pause"}, {"resume"}, {"workflow", "stop", "orders"}, {"workflow", "start", "orders"}}
	for _, node := range []*cluster.Node{first, second} {
		for _, command := range commands {
			d.refuses(node, "the master has changed", append(command, "--if-term", old)...)
		}
	}
	if s := askJSON(t, second, &controlv1.StatusResponse{}, "status"); s.Election.Paused || s.Workflows[0].State != "started" {
		t.Errorf("a refused command had an effect: %v", s)
	}
	for _, command := range commands {
		d.run(first, append(command, "--if-term", termOf(second), "--request-id", "one")...)
	}

	// A late repeat does not undo the command that has followed it.
	d.run(second, "pause", "--if-term", termOf(second), "--request-id", "one")
	d.run(second, "workflow", "stop", "orders", "--if-term", termOf(second), "--request-id", "one")
	if s := askJSON(t, second, &controlv1.StatusResponse{}, "status"); s.Election.Paused || s.Workflows[0].State != "started" {
		t.Errorf("a repeat had an effect: %v", s)
	}
}

func TestPageStopsAndPausesOnlyUnderTheMasterThatItShows(t *testing.T) {
	t.Parallel()
	browser := newBrowser(t)
	d, master, standby := openActionDesk(t)
	d.openConsole(browser, standby, "")
	for _, button := range []string{"stop", "pause"} {
		browser.sees("[data-key=master]", master.ID+" is the master")
		browser.presses("[data-do=" + button + "]")
		browser.sees("dialog[open] h2", "?")
		d.run(master, "handover")
		master = settled(t, d.cluster)
		browser.presses("dialog button.main")
		browser.sees("dialog .bad", "the master has changed")
		browser.dismisses()
	}
}
