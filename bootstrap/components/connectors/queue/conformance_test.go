package queue_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues/queuetest"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/queue"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(queue.Components()...) }

// node has the queue q on a mirror in memory.
type node struct {
	t      *testing.T
	reader ports.QueueUse
	mirror *queuetest.Mirror

	mu      sync.Mutex
	set     *queues.Set
	end     context.CancelFunc
	written int
}

func newNode(t *testing.T, rule string) *node {
	n := &node{t: t, reader: ports.QueueUse{Name: "q", Reads: true, Rule: rule, Capacity: 1 << 28}, mirror: queuetest.NewMirror(), end: func() {}}
	n.takeOver()
	t.Cleanup(func() { n.end() })
	return n
}

// takeOver begins the next term.
func (n *node) takeOver() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.end()
	work, end := context.WithCancel(context.Background())
	term, entries := n.mirror.Lead()
	n.set, n.end = queues.New(queues.Options{
		Work: work, Halted: work.Err, Term: term.Number, Mirror: term, Codec: message.Codec{}, Log: slog.New(slog.DiscardHandler),
	}, queues.Plan{"q": {Reader: n.reader}}, nil), end
	n.set.Inherit(entries)
	n.set.Load()
}

func (n *node) in(ctx context.Context) context.Context {
	n.mu.Lock()
	defer n.mu.Unlock()
	return ports.WithCall(ctx, func(c *ports.Call) { c.Queues = n.set })
}

// put writes a part under a new key.
func (n *node) put(part *component.Message) error {
	n.mu.Lock()
	n.written++
	part.Key = fmt.Sprint("key ", n.written)
	n.mu.Unlock()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	return build[*queue.Producer](n.t, 1, "name: q").Produce(n.in(ctx), []*component.Message{part})
}

// master is a consumer that begins a term when it is opened.
type master struct {
	*queue.Consumer
	node *node
}

func (m master) Open(ctx context.Context) error {
	m.node.takeOver() //nolint:contextcheck // a term outlasts the call
	return m.Consumer.Open(m.node.in(ctx))
}

type writer struct {
	*queue.Producer
	node *node
}

func (w writer) Produce(ctx context.Context, parts []*component.Message) error {
	return w.Producer.Produce(w.node.in(ctx), parts)
}

func (w writer) ProduceGroup(ctx context.Context, group []component.Write) []error {
	return w.Producer.ProduceGroup(w.node.in(ctx), group)
}

// onNode returns a definition whose instances use the node of the current check, and the function that makes that node.
func onNode(definition component.Definition) (component.Definition, func(*testing.T) *node) {
	var current *node
	create := definition.New
	definition.New = func(options *component.Config, env component.Env) (component.Component, error) {
		built, err := create(options, env)
		if consumer, is := built.(*queue.Consumer); is {
			return master{consumer, current}, err
		}
		return writer{built.(*queue.Producer), current}, err
	}
	return definition, func(t *testing.T) *node {
		if strings.Contains(t.Name(), "/gRPC/") || strings.HasSuffix(t.Name(), "/crash") {
			t.Skip("this runs in the process of a plugin, which cannot reach the mirror; the simulation of the engine has crashes")
		}
		current = newNode(t, "")
		return current
	}
}

func TestConsumerConformance(t *testing.T) {
	definition, start := onNode(queue.Components()[0])
	componenttest.Run(t, definition, func(t *testing.T) componenttest.Fixture {
		n := start(t)
		return componenttest.Fixture{
			Options: "name: q", Put: func(content []byte) error { return n.put(component.NewMessage(content)) },
			Forbidden: []string{"name: a/b", "{name: q, until: 'true'}", "{name: q, timezone: UTC}", "{name: q, capacity: 2GiB}", "{name: q, until: '(', timeout: 1s}"},
		}
	})
}

func TestProducerConformance(t *testing.T) {
	definition, start := onNode(queue.Components()[1])
	componenttest.Run(t, definition, func(t *testing.T) componenttest.Fixture {
		n := start(t)
		return componenttest.Fixture{Options: "name: q", Ordered: true, Received: func() (contents [][]byte, _ error) {
			for _, e := range n.mirror.Entries() {
				if parts, err := failedstore.Parts(e.Payload); err != nil {
					return nil, err
				} else if cluster.IsMember(e.MessageID) {
					contents = append(contents, parts[0].Content)
				}
			}
			return contents, nil
		}}
	})
}
