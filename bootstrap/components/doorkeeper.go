package components

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// doorkeeper is the consumer of a ports.Spec with Unbuilt. It keeps the servers of its paths listening, so that senders get a 503.
type doorkeeper struct {
	servers []*httpserver.Server
	// cancel is set by Open.
	cancel  context.CancelFunc
	holding sync.WaitGroup
}

// doorkeeper claims the paths of a consumer, unless a variable in one of them or in an address has no value.
func (a *analyzer) doorkeeper(spec ports.Spec) *doorkeeper {
	d := &doorkeeper{}
	if spec.Node == nil || spec.Type == "" || a.lacksPlace(spec.Node) {
		return d
	}
	s := a.tree(spec).Step
	if s.Definition != nil || len(a.servers.checkPaths(s)) > 0 {
		return d
	}
	addresses := component.Shared(a.servers.process, func() *httpserver.Addresses { return &httpserver.Addresses{} })
	for _, path := range benthos.Paths(benthos.KindInput, s.Node) {
		server := a.servers.shared
		if files := strings.Split(path.TLS, "\n"); path.Address != "" {
			server = addresses.Server(path.Address, a.inDir(files[0]), a.inDir(files[1]), a.inDir(files[2]), a.common)
		}
		if server != nil && !slices.Contains(d.servers, server) {
			d.servers = append(d.servers, server)
		}
	}
	return d
}

func (a *analyzer) lacksPlace(node *yaml.Node) bool {
	for key, value := range document.Within(node) {
		if slices.Contains([]string{"address", "path", "ws_path", "stream_path", "cert_file", "key_file", "client_ca_file"}, key.Value) && a.lacksVariable(value) {
			return true
		}
	}
	return false
}

func (a *analyzer) lacksVariable(scalar *yaml.Node) bool {
	_, faults := adapterfile.ReplaceVariables(scalar.Value, a.lookupEnv)
	return len(faults) > 0
}

func (a *analyzer) inDir(file string) string {
	if file == "" || filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(a.common.Dir, file)
}

// Open implements ports.Consumer. It listens in the background, as soon as the port and the certificate permit that.
func (d *doorkeeper) Open(ctx context.Context) error {
	ctx, d.cancel = context.WithCancel(context.WithoutCancel(ctx))
	for _, server := range d.servers {
		d.holding.Go(func() { holdServer(ctx, server) })
	}
	return nil
}

// holdServer keeps a server listening until ctx ends.
func holdServer(ctx context.Context, server *httpserver.Server) {
	for range wait.Attempts(ctx, time.Second, 8*time.Second) {
		if server.Acquire(ctx) != nil {
			continue
		}
		<-ctx.Done()
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		_ = server.Release(closing) // a request that is cut off has not been accepted
		cancel()
		return
	}
}

// Close implements ports.Consumer.
func (d *doorkeeper) Close(context.Context) error {
	if d.cancel != nil {
		d.cancel()
	}
	d.holding.Wait()
	return nil
}

// Receive implements ports.Consumer.
func (*doorkeeper) Receive(context.Context) (*ports.Delivery, error) {
	return nil, errors.New("the workflow is not built")
}

func (*doorkeeper) Rescanned() <-chan struct{}         { return nil }
func (*doorkeeper) Backlog() (component.Backlog, bool) { return component.Backlog{}, false }
func (*doorkeeper) Pending() (int64, bool)             { return 0, false }
func (*doorkeeper) Positioner() component.Positioner   { return nil }
func (*doorkeeper) Unconnected() error                 { return nil }
func (*doorkeeper) Redelivers() bool                   { return false }
