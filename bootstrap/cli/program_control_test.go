package cli

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/monitor"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestStatusOfStoppedProgram(t *testing.T) {
	status := &controlv1.StatusResponse{
		NodeId: "a", Alone: true, GateOpen: true, Phase: "running", Program: &controlv1.ProgramStatus{State: string(supervisor.StateSuspended)},
	}
	if got := ownHealth(status); got != "NOT WORKING" {
		t.Errorf("the table of nodes shows %q", got)
	}
	reasons := health.Judge(health.Observations{Own: health.Report{Node: "a", View: monitor.ViewOf(status)}}).Reasons
	if len(reasons) != 1 || !strings.Contains(reasons[0].Remedy, "`bootstrap program start` on a") {
		t.Errorf("the reasons are %v", reasons)
	}
}
