package componenttest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// mirror is what the nodes of a check share.
type mirror struct {
	state atomic.Pointer[string]
	// inFlight has the node that received each unsettled id last, and finished the acknowledged ids.
	inFlight, finished sync.Map
}

// node is an instance of the component, and its Host. Each node of a check has a newer term than the one before.
type node struct {
	component.Standalone
	*bench
	instance component.Component
	spec     component.Spec
	term     component.Term
	takeover component.Takeover
	ahead    component.ReadAhead
	// process is set if the node can crash.
	process *process
	closed  bool
	// unsettled has the deliveries that the check holds, as keys.
	unsettled sync.Map
}

// build makes a node that is not open.
func (b *bench) build(definition component.Definition, options string) (*node, error) {
	b.Helper()
	if b.allNodes && b.SharedBy != nil {
		options = b.SharedBy(len(b.nodes) + 1)
	}
	parsed, err := component.ParseYAML(cmp.Or(options, "{}"))
	if err != nil {
		b.Fatalf("the fixture's %v", err)
	}
	number := len(b.nodes) + 1
	// The second term has more digits and a lesser name than the first, so that comparing them as text is wrong.
	n := &node{bench: b, spec: definition.Spec, term: component.Term{Number: uint64(8 + number), Node: fmt.Sprint("node-", 9-number)}}
	if b.allNodes {
		n.term = component.Term{}
	} else if number > 1 {
		n.takeover = component.Takeover{Since: time.Now(), Mirrored: true}
	}
	env := component.Env{
		Path: "suite/channel/workflow/step", Step: "step", Dir: b.Dir, StateDir: b.TempDir(), Process: &component.Scope{}, Adapter: &component.Scope{},
		AllNodes: b.allNodes,
		Logger:   slog.New(slog.NewTextHandler(&b.shown, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	if definition.Spec.HasMembers {
		n.instance, err = b.buildGroup(definition, parsed, env)
	} else {
		n.instance, err = definition.Build(parsed, env)
	}
	if err != nil {
		return nil, b.show(err)
	}
	b.nodes = append(b.nodes, n)
	return n, nil
}

// newNode is build with the fixture's options.
func (b *bench) newNode(definition component.Definition) *node {
	b.Helper()
	n, err := b.build(definition, b.Options)
	if err != nil {
		b.Fatalf("the component refuses the fixture's options: %v", err)
	}
	return n
}

// start returns an open node.
func (b *bench) start() *node {
	b.Helper()
	n := b.newNode(b.definition)
	n.open()
	return n
}

// startMortal returns an open node whose instance has a process to itself, so that it can crash.
func (b *bench) startMortal() *node {
	b.Helper()
	process := startPlugin(b.TB, b.definition.Spec)
	n := b.newNode(process.definition)
	n.process = process
	n.open()
	return n
}

func (n *node) with(ctx context.Context) context.Context { return component.WithHost(ctx, n) }

func (n *node) capabilities() component.Capabilities {
	return component.CapabilitiesOf(n.spec, n.instance)
}

func (n *node) open() {
	n.Helper()
	n.closed = false
	n.retry("Open succeeds", func(ctx context.Context) error { return n.instance.Open(n.with(ctx)) })
}

// close hands the unsettled deliveries back, and closes the instance.
func (n *node) close() {
	n.Helper()
	if n.closed {
		return
	}
	n.closed = true
	err := n.await("Close returns", func(ctx context.Context) error {
		for held := range n.unsettled.Range {
			delivery, _ := held.(*component.Delivery)
			_ = n.settle(ctx, delivery, component.ErrHandover)
		}
		return n.instance.Close(n.with(ctx))
	})
	if err != nil {
		n.Errorf("Close failed: %v", err)
	}
}

// crash kills the node's process.
func (n *node) crash() {
	n.process.crash()
	n.unsettled.Clear()
	n.close()
}

// askStatus calls what the node may call at any time.
func (n *node) askStatus() {
	n.capabilities()
	if connector, is := n.instance.(component.Connector); is {
		_ = n.show(connector.Unconnected())
	}
	if backlogger, is := n.instance.(component.Backlogger); is {
		backlogger.Backlog()
	}
}

func (n *node) Takeover() component.Takeover { return n.takeover }

func (n *node) ReadAhead() component.ReadAhead { return n.ahead }

func (n *node) InFlight(id string) bool {
	holder, found := n.mirror.inFlight.Load(id)
	return found && holder != n && !n.allNodes
}

func (n *node) Finished(_ context.Context, id string) (bool, error) {
	_, found := n.mirror.finished.Load(id)
	return found && !n.allNodes, nil
}

func (n *node) LoadState(context.Context) (string, error) {
	if state := n.mirror.state.Load(); state != nil {
		return *state, nil
	}
	return "", nil
}

func (n *node) SaveState(_ context.Context, state string) error {
	if !n.allNodes {
		n.mirror.state.Store(&state)
	}
	return nil
}
