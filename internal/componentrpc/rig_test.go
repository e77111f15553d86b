package componentrpc

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

const testPatience = 10 * time.Second

// fake is a component of every kind whose methods a test sets.
type fake struct {
	opened, closed atomic.Int32
	env            atomic.Pointer[component.Env]
	open           func(ctx context.Context) error
	receive        func(ctx context.Context) (*component.Delivery, error)
	process        func(ctx context.Context, parts []*component.Message) ([]*component.Message, error)
	produce        func(ctx context.Context, parts []*component.Message) error
}

func (f *fake) Open(ctx context.Context) error {
	if f.opened.Add(1); f.open != nil {
		return f.open(ctx)
	}
	return nil
}

func (f *fake) Close(context.Context) error {
	f.closed.Add(1)
	return nil
}

func (f *fake) Receive(ctx context.Context) (*component.Delivery, error) { return f.receive(ctx) }

func (f *fake) Process(ctx context.Context, parts []*component.Message) ([]*component.Message, error) {
	return f.process(ctx, parts)
}

func (f *fake) Produce(ctx context.Context, parts []*component.Message) error {
	return f.produce(ctx, parts)
}

func (f *fake) define(kind component.Kind) component.Definition {
	spec := component.Spec{Kind: kind, Name: "fake", Options: []component.Option{{Name: "text", Type: component.TypeString}}}
	return component.Definition{Spec: spec, New: func(config *component.Config, env component.Env) (component.Component, error) {
		if text := config.String("text"); text != "" {
			config.Errorf("text", "%s is wrong", text)
		}
		f.env.Store(&env)
		return f, nil
	}}
}

// fakeProcess is a gRPC server on an in-memory connection, so that tests can run in a synctest bubble.
type fakeProcess struct {
	server *grpc.Server
	conn   *grpc.ClientConn
	exited chan struct{}
	// killed has the reason.
	killed atomic.Pointer[string]
	// thawed is set while the process is frozen.
	thawed atomic.Pointer[chan struct{}]
}

func (p *fakeProcess) Components() (componentv1.ComponentServiceClient, error) {
	return componentv1.NewComponentServiceClient(p.conn), nil
}

func (p *fakeProcess) Exited() <-chan struct{} { return p.exited }

func (p *fakeProcess) Kill(reason string) {
	if p.killed.CompareAndSwap(nil, &reason) {
		close(p.exited)
		p.server.Stop()
	}
}

func (p *fakeProcess) freeze() (thaw func()) {
	thawed := make(chan struct{})
	p.thawed.Store(&thawed)
	return func() { close(thawed) }
}

func (p *fakeProcess) whileFrozen() {
	if thawed := p.thawed.Load(); thawed != nil {
		select {
		case <-*thawed:
		case <-p.exited:
		}
	}
}

type freezingStream struct {
	grpc.ServerStream
	process *fakeProcess
}

func (s freezingStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	s.process.whileFrozen()
	if isClosed(s.process.exited) {
		return errors.New("killed")
	}
	return err
}

func startProcess(t *testing.T, definitions ...component.Definition) *fakeProcess {
	t.Helper()
	server, err := NewServer("1.2", definitions...)
	must(t, err)
	p := &fakeProcess{exited: make(chan struct{})}
	p.server = grpc.NewServer(
		grpc.UnaryInterceptor(func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			p.whileFrozen()
			return handle(ctx, request)
		}),
		grpc.StreamInterceptor(func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			return handle(server, freezingStream{stream, p})
		}))
	componentv1.RegisterComponentServiceServer(p.server, server)
	listener := bufconn.Listen(1 << 20)
	var serving sync.WaitGroup
	serving.Go(func() { _ = p.server.Serve(listener) })
	p.conn, err = grpc.NewClient("passthrough:///plugin", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	must(t, err)
	t.Cleanup(func() {
		p.Kill("the test has ended")
		_ = p.conn.Close()
		serving.Wait()
	})
	return p
}

// rig is an open proxy of one component.
type rig[T component.Component] struct {
	*Plugin
	definition component.Definition
	process    *fakeProcess
	instance   T
}

func newRig[T component.Component](ctx context.Context, t *testing.T, definition component.Definition, env component.Env) *rig[T] {
	t.Helper()
	r := &rig[T]{Plugin: NewPlugin("fakes", testPatience), definition: definition}
	t.Cleanup(r.Wait)
	r.restart(ctx, t)
	instance, err := r.Definitions()[0].Build(component.Node{Shape: component.ShapeMapping}, env) //nolint:contextcheck // building takes no context
	must(t, err)
	r.instance, _ = instance.(T)
	must(t, instance.Open(ctx))
	t.Cleanup(func() { must(t, instance.Close(context.WithoutCancel(ctx))) })
	return r
}

// restart does what the supervisor does after an exit.
func (r *rig[T]) restart(ctx context.Context, t *testing.T) {
	t.Helper()
	r.process = startProcess(t, r.definition)
	must(t, r.Up(ctx, r.process))
}

// fakeHost is a node that a test controls.
type fakeHost struct {
	component.Standalone
	deposed  atomic.Bool
	reserved atomic.Int64
	state    atomic.Pointer[string]
	stopping context.Context
}

func (h *fakeHost) Leads() error {
	if h.deposed.Load() {
		return component.ErrNotLeading
	}
	return nil
}

func (h *fakeHost) Stopping() context.Context {
	if h.stopping == nil {
		return context.Background()
	}
	return h.stopping
}

func (h *fakeHost) Format() component.Format { return component.FormatParts }
func (h *fakeHost) InFlight(id string) bool  { return id == "begun" }

func (h *fakeHost) Takeover() component.Takeover {
	return component.Takeover{Since: time.Unix(1000, 1).UTC(), Mirrored: true}
}

func (h *fakeHost) Finished(_ context.Context, id string) (bool, error) { return id == "done", nil }
func (h *fakeHost) LoadState(context.Context) (string, error)           { return *h.state.Load(), nil }

func (h *fakeHost) SaveState(_ context.Context, state string) error {
	h.state.Store(&state)
	return nil
}

func (h *fakeHost) Reserve(_ context.Context, bytes int64) (component.Reservation, error) {
	h.reserved.Add(bytes)
	return release(func() { h.reserved.Add(-bytes) }), nil
}

type release func()

func (release) Grow(context.Context, int64) error { return nil }
func (r release) Release()                        { r() }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func one(content string) []*component.Message {
	return []*component.Message{component.NewMessage([]byte(content))}
}

// inBackground starts a call, and returns its result.
func inBackground(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}
