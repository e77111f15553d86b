package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// inflightNode answers about messages in flight, and keeps what it was asked.
type inflightNode struct {
	fakeNode
	list     *controlv1.ListInflightResponse
	show     *controlv1.ShowInflightResponse
	shown    *controlv1.ShowInflightRequest
	released []*controlv1.ReleaseInflightRequest
	outcome  *controlv1.ReleaseInflightResponse
	dropped  []*controlv1.DropInflightRequest
	drop     *controlv1.DropInflightResponse
}

func (n *inflightNode) ListInflight(context.Context, *controlv1.ListInflightRequest) (*controlv1.ListInflightResponse, error) {
	return n.list, n.refuse
}

func (n *inflightNode) ShowInflight(_ context.Context, r *controlv1.ShowInflightRequest) (*controlv1.ShowInflightResponse, error) {
	n.shown = r
	return n.show, n.refuse
}

func (n *inflightNode) ReleaseInflight(_ context.Context, r *controlv1.ReleaseInflightRequest) (*controlv1.ReleaseInflightResponse, error) {
	n.released = append(n.released, r)
	return n.outcome, n.refuse
}

func (n *inflightNode) DropInflight(_ context.Context, r *controlv1.DropInflightRequest) (*controlv1.DropInflightResponse, error) {
	n.dropped = append(n.dropped, r)
	return n.drop, n.refuse
}

func (n *inflightNode) serve(t *testing.T) func(args ...string) (code int, out, errs string) {
	t.Helper()
	return serveNode(t, n)
}

func TestInflightList(t *testing.T) {
	ago := time.Now().Add(-90 * time.Second).UnixNano()
	n := &inflightNode{list: &controlv1.ListInflightResponse{
		NodeId: "a", Master: true, Mirror: true, InSync: true, Position: position(7, 42),
		Messages: []*controlv1.InflightMessage{
			{MessageId: "m1", Workflow: "w", State: "received", Activity: "working", At: "stamp", ReceivedUnixNano: ago, ChangedUnixNano: ago, Bytes: 12, Term: "7:b", NodeId: "a", Mirrored: true},
			{MessageId: "m2", Workflow: "w", State: "received", Step: "wrap", Reason: "waits for its source to deliver it again"},
			{MessageId: "m3", Workflow: "w", State: "held", Step: "wrap", Reason: "on-takeover is hold\nsecond line"},
			{MessageId: "m4", Workflow: "w", State: "producing"}, {MessageId: "m5", State: "received"},
		},
		Faults: []string{"something is not known"},
	}}
	ask := n.serve(t)
	code, out, _ := ask("inflight", "list")
	if code != exitOK {
		t.Errorf("exit code %d", code)
	}
	for _, want := range []string{
		"node a, which works; its mirror is at index 42 of term 7:b, in sync\n", "MESSAGE  WORKFLOW  STATE",
		"m1       w         at step stamp    1m30s  1m30s      12     7:b   a", "m2       w         after step wrap  -", "held             -", "on-takeover is hold\\nsecond line\n",
		"m4       w         producing", "m5       -         received", "warning: something is not known\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	_, out, _ = ask("inflight", "list", "-o", "json")
	if err := protojson.Unmarshal([]byte(out), &controlv1.ListInflightResponse{}); err != nil || !strings.Contains(out, `"activity"`) {
		t.Errorf("%v: %s", err, out)
	}
	for want, list := range map[string]*controlv1.ListInflightResponse{
		"node a, which does not work: this is what its mirror has, b has the details; its mirror is at index 0, NOT in sync\n" +
			"its mirror has no message, but lacks what is new; the master has them, and that is b; run there: bootstrap inflight list\n": {NodeId: "a", MasterId: "b", Mirror: true},
		"node a, which does not work: this is what its mirror has; its mirror is at index 0, in sync\n": {NodeId: "a", Mirror: true, InSync: true},
		"node a, which leads, and is just beginning or finishing its work; its mirror is at index 0, in sync\nno message is in flight\n": {
			NodeId: "a", MasterId: "a", Mirror: true, InSync: true,
		},
		"index 0, not all committed yet\n":        {NodeId: "a", Master: true, Mirror: true},
		"no master is known at the moment":        {NodeId: "a", Mirror: true},
		"node a, which works; it has no mirror\n": {NodeId: "a", Master: true},
	} {
		if n.list = list; true {
			if _, out, _ = ask("inflight", "list"); !strings.Contains(out, want) {
				t.Errorf("no %q in\n%s", want, out)
			}
		}
	}
}

func TestInflightShow(t *testing.T) {
	n := &inflightNode{show: &controlv1.ShowInflightResponse{
		NodeId: "a", Message: &controlv1.InflightMessage{MessageId: "m1", Channel: "files", Workflow: "w", State: "held", Reason: "no service \"old\"", Step: "stamp", Bytes: 7, Term: "7:b", PossibleDuplicate: true, Mirrored: true},
		Steps:     []*controlv1.InflightStep{{Id: "stamp", Type: "mapping", State: "done"}, {Id: "producer", Type: "fs"}},
		Parts:     []*controlv1.MessagePart{{Content: []byte("gr\xc3\xbc\xc3"), Metadata: map[string]string{"b": "2", "a": "1"}}, {Content: []byte{0xff, 0x00}}},
		Truncated: true, Fault: "something is not known",
	}}
	ask := n.serve(t)
	code, out, _ := ask("inflight", "show", "m1")
	if code != exitOK || n.shown.MessageId != "m1" || n.shown.Whole {
		t.Errorf("exit code %d, asked %v", code, n.shown)
	}
	for _, want := range []string{
		"node a, as its mirror has it", "files/w", "held", `no service "old"`, "a receiver may have it:  true", "stamp     mapping  done", "producer  fs       -",
		"part 1 of 2, 5 bytes shown\n  a = 1\n  b = 2\ngrü\n", "(cut; --payload shows all of it)", "warning: something is not known",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	n.show.Truncated = false
	if _, out, _ = ask("inflight", "show", "m1", "--payload"); !n.shown.Whole || !strings.Contains(out, "(no text; -o json has it in base64)") {
		t.Errorf("asked %v: %s", n.shown, out)
	}
	if _, out, _ = ask("inflight", "show", "m1", "-o", "json"); !strings.Contains(out, `"/wA="`) {
		t.Error(out)
	}
	n.refuse = status.Error(codes.NotFound, "no message in flight has this id")
	if code, _, errs := ask("inflight", "show", "m9"); code != exitError || !strings.Contains(errs, "no message in flight has this id") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

func TestInflightReleaseAndDrop(t *testing.T) {
	n := &inflightNode{
		list: &controlv1.ListInflightResponse{Master: true, Messages: []*controlv1.InflightMessage{
			{MessageId: "m1", State: "received"}, {MessageId: "m2", State: "held"}, {MessageId: "m3", State: "failed"}, {MessageId: "m4", State: "held"},
		}},
		outcome: &controlv1.ReleaseInflightResponse{Outcome: string(adapter.RetryUnderWay)}, drop: &controlv1.DropInflightResponse{Dropped: true},
	}
	ask := n.serve(t)
	code, out, _ := ask("inflight", "release", "--all")
	if code != exitOK || out != "message m2: goes on\nmessage m4: goes on\n" || len(n.released) != 2 || n.released[0].Who == "" || n.released[0].WaitNanos != 0 {
		t.Errorf("exit code %d, %s, asked %v", code, out, n.released)
	}
	code, _, errs := ask("inflight", "release", "m1", "--wait", "3s")
	if code != exitError || !strings.Contains(errs, "message m1: under way") || n.released[2].WaitNanos != int64(3*time.Second) {
		t.Errorf("exit code %d, %s, asked %v", code, errs, n.released[2])
	}
	n.outcome = &controlv1.ReleaseInflightResponse{Outcome: string(adapter.RetryFailedAgain), Error: "it is no JSON"}
	if code, _, errs = ask("inflight", "release", "m1"); code != exitError || !strings.Contains(errs, "message m1: failed again: it is no JSON") {
		t.Errorf("exit code %d, %s", code, errs)
	}
	n.outcome.Outcome, n.outcome.Error = string(adapter.RetryDone), ""
	if code, out, _ = ask("inflight", "release", "m1"); code != exitOK || out != "message m1: done\n" {
		t.Errorf("exit code %d, %s", code, out)
	}
	if _, out, _ = ask("inflight", "release", "m1", "-o", "json"); !strings.Contains(out, `"done"`) {
		t.Error(out)
	}
	code, out, _ = ask("inflight", "drop", "m1", "m2", "--force", "--reason", "it is wrong", "--timeout", "2s")
	if code != exitOK || out != "message m1: dropped\nmessage m2: dropped\n" || len(n.dropped) != 2 {
		t.Errorf("exit code %d, %s", code, out)
	}
	if d := n.dropped[1]; d.MessageId != "m2" || !d.Force || d.Reason != "it is wrong" || d.WaitNanos != int64(2*time.Second) || d.Who == "" {
		t.Errorf("asked %v", d)
	}
	n.drop.PossibleDuplicate = true
	if _, out, _ = ask("inflight", "drop", "m1"); out != "message m1: dropped; a receiver may have it\n" || n.dropped[2].Force {
		t.Error(out)
	}
	if _, out, _ = ask("inflight", "drop", "m1", "-o", "json"); !strings.Contains(out, `"possibleDuplicate"`) {
		t.Error(out)
	}
	n.drop = &controlv1.DropInflightResponse{}
	if code, _, errs = ask("inflight", "drop", "m1"); code != exitError || !strings.Contains(errs, "its worker has not released it yet") {
		t.Errorf("exit code %d, %s", code, errs)
	}

	// A refusal does not keep the others from being asked for.
	n.refuse, n.dropped = status.Error(codes.NotFound, "it is not there"), nil
	if code, _, errs = ask("inflight", "drop", "m1", "m2"); code != exitError || strings.Count(errs, "it is not there") != 2 || len(n.dropped) != 2 {
		t.Errorf("exit code %d, %s", code, errs)
	}
	n.refuse = nil
	n.list.Master, n.list.MasterId, n.released = false, "b", nil
	if code, _, errs = ask("inflight", "release", "--all"); code != exitError || !strings.Contains(errs, "only the master has the complete list, and that is b; run there: bootstrap inflight release --all") || n.released != nil {
		t.Errorf("exit code %d, %s", code, errs)
	}
	n.list.InSync = true // then a standby knows them, too, and has the master release them
	if code, _, errs = ask("inflight", "release", "--all"); code != exitOK || len(n.released) != 2 {
		t.Errorf("exit code %d, %s, asked %v", code, errs, n.released)
	}
	for _, args := range [][]string{
		{"inflight"}, {"inflight", "show"}, {"inflight", "release"}, {"inflight", "release", "--all", "m"}, {"inflight", "drop"}, {"inflight", "drop", "m", "--timeout=-1s"},
		{"inflight", "release", "m", "--wait", "soon"}, {"inflight", "list", "x"},
	} {
		if code, _, errs := ask(args...); code != exitUsage || errs == "" {
			t.Errorf("%v: exit code %d: %s", args, code, errs)
		}
	}
}

func TestInflightWithoutNode(t *testing.T) {
	t.Chdir(t.TempDir())
	ask := runMain(t)
	for _, args := range [][]string{{"list"}, {"show", "m"}, {"release", "m1"}, {"release", "--all"}, {"drop", "m1"}} {
		if code, _, errs := ask(append([]string{"inflight"}, args...)...); code != exitError || !strings.Contains(errs, "no node answers") {
			t.Errorf("%v: exit code %d, %s", args, code, errs)
		}
	}
	if code, _, errs := ask("inflight", "drop", "m1", "m2", "m3"); code != exitError || strings.Count(errs, "no node answers") != 1 || !strings.Contains(errs, "2 more were not asked for") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

const slowAdapter = `
adapter:
  id: orders
  channels:
  - id: files
    workflows:
    - id: w
      consumer: {fs: {directory: DIR/in, create: true, poll: 5ms}}
      services: [{id: up, mapping: "root = content().uppercase()"}, {id: slow, sleep: {duration: 1h}}]
      producer: {fs: {directory: DIR/out, create: true}}
`

// A node without a mirror lists what its engine has in hand; a message that hangs in a service is dropped by force.
func TestInflightWithoutMirror(t *testing.T) {
	n := startLone(t, slowAdapter)
	n.expect(exitOK, []string{"inflight", "list"}, "which works; it has no mirror", "no message is in flight")
	n.write("in/a", "content")
	var list controlv1.ListInflightResponse
	n.eventually("the message is at its step", func() bool {
		_, out, _ := n.ask("inflight", "list", "-o", "json")
		return protojson.Unmarshal([]byte(out), &list) == nil && len(list.Messages) == 1 && list.Messages[0].At == "slow"
	})
	m := list.Messages[0]
	if !list.Master || list.Mirror || m.State != "received" || m.Activity != "working" || m.Step != "up" || m.Channel != "files" || m.Mirrored || m.ReceivedUnixNano == 0 {
		t.Errorf("%v", m)
	}
	n.expect(exitOK, []string{"inflight", "show", m.MessageId}, "at step slow, working", "up        mapping  done", "slow      sleep    working", "only its worker has its content")
	n.expect(exitError, []string{"inflight", "show", "nonsense"}, "no message in flight has this id", "bootstrap inflight list shows")
	n.expect(exitError, []string{"inflight", "release", m.MessageId}, "is not on hold: working")
	n.expect(exitError, []string{"inflight", "release", "nonsense"}, "no message in flight has this id")
	n.expect(exitError, []string{"inflight", "drop", "understudy/stopped/w"}, "is no message; bootstrap workflow start w")
	n.expect(exitError, []string{"inflight", "drop", m.MessageId}, "is being worked on, at step slow")
	n.expect(exitOK, []string{"inflight", "drop", "--force", "--reason", "it hangs", m.MessageId}, "message "+m.MessageId+": dropped\n")
	n.eventually("its source has let it go", func() bool { return !n.exists("in/a") && !n.exists("in/a.wip") })
	n.expect(exitOK, []string{"inflight", "list"}, "no message is in flight")
	if log := n.log.String(); !strings.Contains(log, "a message in flight was dropped at an operator's request") || !strings.Contains(log, "it hangs") {
		t.Error("the log does not say who has dropped it, and why")
	}
}

// Who has heard nothing is told that the change may still come, and the next message has its turn.
func TestLateChangeMayStillCome(t *testing.T) {
	asked := 0
	cmd := &cobra.Command{}
	cmd.SetErr(io.Discard)
	err := eachMessage(cmd, []string{"m1", "m2"}, time.Second, func(string) error {
		if asked++; asked == 1 {
			return lateError{time.Second}
		}
		return nil
	})
	if asked != 2 || err == nil || !strings.Contains(err.Error(), "message m1: the node did not answer within 1s; it may still be done") {
		t.Errorf("%d were asked: %v", asked, err)
	}
}

func TestNoMessageOnHold(t *testing.T) {
	n := &inflightNode{list: &controlv1.ListInflightResponse{Master: true}}
	code, out, errs := n.serve(t)("inflight", "release", "--all")
	if code != exitOK || out != "" || errs != "no message waits for that\n" {
		t.Errorf("exit code %d: %q, %q", code, out, errs)
	}
}
