package loader

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Reattached holds the address of a plugin that was started externally, usually by a debugger. See contract.EnvReattach.
type Reattached = contract.Reattachment

// attach connects to a running plugin instead of starting a process. For the sake of debugging, the plugin is not verified or stopped, and
// the connection is not encrypted.
func (l *Library) attach(ctx context.Context, name string, to Reattached) (*Plugin, error) {
	address, err := to.Addr()
	if err != nil {
		return nil, fmt.Errorf("plugin %s: %s: %w", name, contract.EnvReattach, err)
	}
	if !processAlive(to.PID) {
		return nil, fmt.Errorf("plugin %s: %s names process %d, which is not there; start it under the debugger again, and export what it prints",
			name, contract.EnvReattach, to.PID)
	}
	process := newProcess(name, address.String(), l.logger(name))
	process.abandon = sync.OnceFunc(func() {
		close(process.exited)
		close(process.done)
	})
	process.logger.Warn("attached to a plugin that this node did not start: NOT VERIFIED, NOT ENCRYPTED, for debugging only",
		"pid", to.PID, "address", address.String())
	client := plugin.NewClient(&plugin.ClientConfig{
		HandshakeConfig: contract.Handshake(), VersionedPlugins: contract.VersionedPlugins(name),
		AllowedProtocols: []plugin.Protocol{plugin.ProtocolGRPC}, GRPCDialOptions: contract.DialOptions(), Logger: hclog.NewNullLogger(),
		Plugins: contract.VersionedPlugins(name)[contract.ProtocolVersion],
		Reattach: &plugin.ReattachConfig{
			Protocol: plugin.ProtocolGRPC, ProtocolVersion: to.Protocol, Addr: address, Pid: to.PID, Test: true,
			ReattachFunc: func() (runner.AttachedRunner, error) { return process, nil },
		},
	})
	ctx, cancel := context.WithTimeout(ctx, l.options.StartTimeout)
	defer cancel()
	p, err := shake(ctx, client, process)
	if err != nil {
		process.abandon()
		return nil, fmt.Errorf("plugin %s: attach to process %d at %s: %w", name, to.PID, address, err)
	}
	p.PID, p.Protocol, p.attached = to.PID, to.Protocol, true
	p.closeClient = func() {
		if protocol, err := client.Client(); err == nil {
			closeConnection(protocol)
		}
		process.abandon()
	}
	if !l.keep(p) {
		p.closeClient()
		return nil, errors.New("the library is closed")
	}
	go p.watchAttached()
	go p.release(func() { l.forget(p) })
	return p, nil
}

// closeConnection leaves the plugin alone: go-plugin's own Close would ask it to end.
func closeConnection(protocol plugin.ClientProtocol) {
	if rpc, ok := protocol.(*plugin.GRPCClient); ok {
		_ = rpc.Conn.Close()
	}
}

// attachedPoll is how often the process of an attached plugin is checked.
const attachedPoll = 500 * time.Millisecond

// watchAttached notices the end of a process that is not our child.
func (p *Plugin) watchAttached() {
	ticker := time.NewTicker(attachedPoll)
	defer ticker.Stop()
	for {
		select {
		case <-p.process.exited:
			return
		case <-ticker.C:
			if !processAlive(p.PID) {
				p.process.abandon()
				return
			}
		}
	}
}

// reattachment finds the plugin among those that are to be attached to.
func (f *Folder) reattachment(name string) (Reattached, bool) {
	to, ok := f.options.Reattach[strings.TrimSpace(name)]
	return to, ok
}
