package mllp

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mllp/frame"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

const (
	patience = time.Minute
	// patient is in every message, and in every text of a receiver.
	patient = "Zebulon"
)

func TestMain(m *testing.M) {
	componenttest.ServeIfPlugin(Components()...)
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for ctx := within(t); !holds(); time.Sleep(5 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// admission returns a message. modes is MSH-15 and MSH-16, as in AL|NE, or "".
func admission(controlID any, modes string) string {
	if modes != "" {
		modes = "|||" + modes
	}
	return fmt.Sprintf("MSH|^~\\&|HIS|WARD|LAB|MAIN|20260301080000||ADT^A01^ADT_A01|%v|P|2.5.1%s\rPID|1||4711||%s\r", controlID, modes, patient)
}

// record collects texts from several goroutines.
type record struct {
	mu    sync.Mutex
	texts []string
}

func (r *record) Write(p []byte) (int, error) {
	r.add(string(p))
	return len(p), nil
}

func (r *record) add(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.texts = append(r.texts, text)
}

func (r *record) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.texts...)
}

func (r *record) String() string { return strings.Join(r.all(), ",") }

// site is the surroundings of a component. Its log and its health must not name the patient.
type site struct {
	env component.Env
	log *record
}

func newSite(t *testing.T) site {
	s := site{log: &record{}}
	s.env = component.Env{Path: "a/c/w/step", Process: &component.Scope{}, Logger: slog.New(slog.NewTextHandler(s.log, nil))}
	t.Cleanup(func() {
		if shown := s.log.String() + s.health(); strings.Contains(shown, patient) || strings.Contains(shown, "|4711") {
			t.Errorf("a patient's data is shown: %s", shown)
		}
	})
	return s
}

func (s site) health() string { return fmt.Sprintf("%+v", problem.Board(s.env.Process).Reasons()) }

func (s site) open(t *testing.T, definition component.Definition, options string) component.Component {
	t.Helper()
	node, err := component.ParseYAML(options)
	must(t, err)
	made, err := definition.Build(node, s.env)
	must(t, err)
	must(t, made.Open(t.Context()))
	t.Cleanup(func() { must(t, made.Close(context.WithoutCancel(t.Context()))) })
	return made
}

// peer is the other end of a connection.
type peer struct {
	net.Conn
	frames *frame.Reader
}

func newPeer(conn net.Conn) peer {
	_ = conn.SetDeadline(time.Now().Add(patience))
	return peer{conn, frame.NewReader(conn, 1<<30)}
}

// send writes frames at once. A failure shows in what is read next.
func (p peer) send(contents ...string) {
	var frames []byte
	for _, content := range contents {
		frames = append(frames, frame.Wrap([]byte(content))...)
	}
	_, _ = p.Write(frames)
}

func (p peer) read() ([]byte, error) {
	if _, err := p.frames.Begin(); err != nil {
		return nil, err
	}
	return p.frames.Content()
}
