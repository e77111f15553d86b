package loader

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// errStartTimeout is the cause of a launch's context when the plugin took too long.
var errStartTimeout = errors.New("start timeout")

// Launch verifies and starts a plugin and performs the handshake. ctx bounds the start only. An error names the plugin, the cause and the
// remedy, and leaves no process behind. Launch may be called concurrently.
func (l *Library) Launch(ctx context.Context, name string) (*Plugin, error) {
	if to, ok := l.reattachment(name); ok {
		return l.attach(ctx, name, to)
	}
	program, err := l.program(name)
	if err != nil {
		return nil, err
	}
	// Stat the file before computing its checksum and starting it, so that any later replacement is detected.
	file, err := os.Stat(program.path)
	if err != nil {
		return nil, fmt.Errorf("plugin %s: %w", name, err)
	}
	logger := l.logger(name)
	checksum, err := l.verify(name, program, logger)
	if err != nil {
		return nil, err
	}
	process := newProcess(name, program.path, logger)
	process.arguments, process.linger = program.arguments(name), l.options.Linger.of(name)
	config, err := l.clientConfig(process) //nolint:contextcheck // slog asks for a context to tell its level
	if err != nil {
		return nil, fmt.Errorf("plugin %s: %w", name, err)
	}
	client := plugin.NewClient(config)

	ctx, cancel := context.WithTimeoutCause(ctx, l.options.StartTimeout, errStartTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, process.kill)
	p, err := shake(ctx, client, process)
	// A context that was cancelled just after the handshake has still killed the plugin.
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		p.Checksum, p.file, p.BuiltIn = checksum, file, program.builtIn
		if checksum != "" && p.Replaced() {
			err = errors.New("its file was replaced while it was started, and the checksum may be that of the other one; start it again")
		}
	}
	if err == nil && !l.keep(p) {
		err = errors.New("the library is closed")
	}
	if err != nil {
		if errors.Is(err, contract.ErrGone) {
			process.dies()
		}
		process.kill()
		client.Kill()
		return nil, l.explain(ctx, process, err)
	}
	go p.release(func() { l.forget(p) })
	process.logger.Debug("plugin started", "pid", p.PID, "protocol", p.Protocol, "services", p.services(), "sha256", checksum)
	return p, nil
}

func (l *Library) clientConfig(process *process) (*plugin.ClientConfig, error) {
	config, environment, err := contract.NewClientConfig(process.name)
	if err != nil {
		return nil, err
	}
	config.UnixSocketConfig = &plugin.UnixSocketConfig{TempDir: l.sockets.path}
	// The loader's own timeout must expire first; it covers more than the handshake.
	config.StartTimeout = l.options.StartTimeout + time.Minute
	config.RunnerFunc = func(_ hclog.Logger, cmd *exec.Cmd, _ string) (runner.Runner, error) {
		process.prepare(append(environment, cmd.Env...), l.level())
		return process, nil
	}
	config.SyncStdout = &lineLog{log: process.output.log, stream: "stdout"}
	config.SyncStderr = &lineLog{log: process.output.log, stream: "stderr"}
	return config, nil
}

// shake starts the process, performs the handshake and queries the plugin's services.
func shake(ctx context.Context, client *plugin.Client, process *process) (*Plugin, error) {
	protocol, err := client.Client()
	if err != nil {
		return nil, err
	}
	rpc, ok := protocol.(*plugin.GRPCClient)
	if !ok {
		return nil, fmt.Errorf("go-plugin gave a %T for gRPC", protocol)
	}
	served, err := contract.Served(ctx, rpc.Conn, process.name)
	if err != nil {
		return nil, err
	}
	p := &Plugin{
		Name: process.name, Path: process.path, PID: process.pid(), Protocol: client.NegotiatedVersion(),
		conn: rpc.Conn, process: process, released: make(chan struct{}),
		closeClient: sync.OnceFunc(client.Kill),
	}
	for _, service := range served {
		raw, err := rpc.Dispense(service)
		if err != nil {
			return nil, err
		}
		switch service := raw.(type) {
		case *contract.AgentClient:
			p.agent = service
		case *contract.FailoverClient:
			p.failover = service
		case *contract.CacheSyncClient:
			p.cacheSync = service
		case contract.ComponentsClient:
			p.components = service
		}
	}
	return p, nil
}
