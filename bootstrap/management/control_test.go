package management_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/management"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

// source answers with what it was asked.
type source struct {
	engine
	starting string
}

func (s source) Starting() string { return s.starting }

func (source) Status(context.Context, *controlv1.StatusRequest) (*controlv1.StatusResponse, error) {
	return &controlv1.StatusResponse{NodeId: "a"}, nil
}

func (source) Handover(_ context.Context, r *controlv1.HandoverRequest) (*controlv1.HandoverResponse, error) {
	if r.To == "" {
		return nil, status.Error(codes.FailedPrecondition, "nobody\nb: cannot lead")
	}
	return &controlv1.HandoverResponse{To: r.To, DrainNanos: r.TimeoutNanos}, nil
}

func (source) Pause(_ context.Context, r *controlv1.PauseRequest) (*controlv1.PauseResponse, error) {
	return &controlv1.PauseResponse{Paused: r.On}, nil
}

func (source) ChangeMembers(_ context.Context, r *controlv1.ChangeMembersRequest) (*controlv1.ChangeMembersResponse, error) {
	if r.Add == "" {
		return nil, errors.New("no")
	}
	return &controlv1.ChangeMembersResponse{Voters: []string{r.Add}}, nil
}

func TestControl(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node #1, 100%")
	path := filepath.Join(dir, "control.sock")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(path, nil, 0o600)); err != nil { // a dead node's
		t.Fatal(err)
	}
	control, err := management.Listen(path, source{})
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket is %v, %v; want 0600", info.Mode(), err)
	}
	conn, err := management.Dial(path)
	if err != nil {
		t.Fatal(err)
	}
	client := controlv1.NewControlServiceClient(conn)
	if s, err := client.Status(t.Context(), &controlv1.StatusRequest{}); err != nil || s.NodeId != "a" {
		t.Errorf("status: %v, %v", s, err)
	}
	if r, err := client.Handover(t.Context(), &controlv1.HandoverRequest{To: "b", TimeoutNanos: 7}); err != nil || r.To != "b" || r.DrainNanos != 7 {
		t.Errorf("handover: %v, %v", r, err)
	}
	_, err = client.Handover(t.Context(), &controlv1.HandoverRequest{})
	if s := status.Convert(err); s.Code() != codes.FailedPrecondition || s.Message() != "nobody\nb: cannot lead" {
		t.Errorf("a refusal: %v", err)
	}
	if r, err := client.Pause(t.Context(), &controlv1.PauseRequest{On: true}); err != nil || !r.Paused {
		t.Errorf("pause: %v, %v", r, err)
	}
	if r, err := client.ChangeMembers(t.Context(), &controlv1.ChangeMembersRequest{Add: "d"}); err != nil || len(r.Voters) != 1 {
		t.Errorf("members: %v, %v", r, err)
	}
	if _, err := client.ChangeMembers(t.Context(), &controlv1.ChangeMembersRequest{}); status.Convert(err).Message() != "no" {
		t.Errorf("an error: %v", err)
	}
	if err := errors.Join(conn.Close(), control.Close()); err != nil {
		t.Error(err)
	}
	if _, err := management.Dial(path); err == nil || !strings.Contains(err.Error(), "no node answers") {
		t.Errorf("nobody there: %v", err)
	}
}

// A node that is not up yet says how it is, and does nothing.
func TestControlOfAStartingNode(t *testing.T) {
	c := serve(t, source{starting: "it waits for failover"})
	if s, err := c.Status(t.Context(), &controlv1.StatusRequest{}); err != nil || s.NodeId != "a" {
		t.Errorf("status: %v, %v", s, err)
	}
	if _, err := c.Pause(t.Context(), &controlv1.PauseRequest{}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "it waits for failover") {
		t.Errorf("pause: %v", err)
	}
}

// Whoever asks in the wrong folder, or a dead node, is told so.
func TestNobodyAnswers(t *testing.T) {
	dir := t.TempDir()
	refusal := func(folder string) string {
		_, err := management.Dial(filepath.Join(folder, "control.sock"))
		if err == nil {
			t.Fatal("somebody answers")
		}
		return err.Error()
	}
	if got := refusal(dir); !strings.HasSuffix(got, "there is none; start the node, or give its data.dir: -Ddata.dir=FOLDER") {
		t.Error(got)
	}
	node := filepath.Join(dir, "node-1")
	if err := os.Mkdir(node, 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(node, "control.sock"), Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	listener.SetUnlinkOnClose(false)
	_ = listener.Close()
	if got := refusal(dir); !strings.HasSuffix(got, "-Ddata.dir="+node) {
		t.Error(got)
	}
	if got := refusal(node); !strings.HasSuffix(got, "the node that had this data.dir is dead; start it again") {
		t.Error(got)
	}
}

func TestControlPathTooLong(t *testing.T) {
	path := filepath.Join(t.TempDir(), strings.Repeat("x", 110))
	if _, err := management.Listen(path, source{}); err == nil || !strings.Contains(err.Error(), "shorter data.dir") {
		t.Errorf("a long path: %v", err)
	}
}

// Who reads an answer with a program finds all fields at any time, and equal answers are equal.
func TestJSONHasAllFields(t *testing.T) {
	text, err := management.JSON(&controlv1.StatusResponse{
		NodeId: "<a>", Election: &failoverv1.StatusResponse{Peers: []*failoverv1.PeerStatus{{AcknowledgedNanos: new(int64)}, {}}},
		Mirror: &cachesyncv1.StatusResponse{},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"nodeId": "<a>"`, `"workflows": []`, `"program": null`, `"acknowledgedNanos": "0"`, `"acknowledgedNanos": null`, `"behindEntries": null`,
		`"pid": 0`, `"gateOpen": false`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s is not in\n%s", want, text)
		}
	}
}
