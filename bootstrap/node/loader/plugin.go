package loader

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Plugin is a running plugin. Its methods may be called concurrently.
type Plugin struct {
	Name, Path string
	// BuiltIn is set if Path is the host's own binary.
	BuiltIn bool
	// PID is for display only: the process may have exited, and its id may have been reused.
	PID int
	// Protocol is the negotiated version.
	Protocol int
	// Checksum is the SHA-256 of the file in hex if it was verified.
	Checksum string

	// file is the file that was started. attached is set if the plugin was started externally.
	file     os.FileInfo
	attached bool

	conn       grpc.ClientConnInterface
	process    *process
	agent      *contract.AgentClient
	failover   *contract.FailoverClient
	cacheSync  *contract.CacheSyncClient
	components contract.ComponentsClient

	// closeClient ends go-plugin's client, once; it returns when the process has ended.
	closeClient func()
	stopping    atomic.Bool
	// killed is why Kill was called, nil if it was not.
	killed atomic.Pointer[string]
	// released is closed when the process has exited and its resources are freed.
	released chan struct{}
}

// stopGrace is how long a plugin that has answered its Shutdown may take to exit.
const stopGrace = 2 * time.Second

// Agent gives the plugin's agent; an error that wraps contract.ErrNotServed if it has none.
func (p *Plugin) Agent() (contract.Agent, error) {
	if p.agent == nil {
		return nil, p.notServed(contract.ServiceAgent)
	}
	return p.agent, nil
}

// Failover gives the plugin's election; an error that wraps contract.ErrNotServed if it has none.
func (p *Plugin) Failover() (contract.Failover, error) {
	if p.failover == nil {
		return nil, p.notServed(contract.ServiceFailover)
	}
	return p.failover, nil
}

// CacheSync gives the plugin's mirror; an error that wraps contract.ErrNotServed if it has none.
func (p *Plugin) CacheSync() (contract.CacheSync, error) {
	if p.cacheSync == nil {
		return nil, p.notServed(contract.ServiceCacheSync)
	}
	return p.cacheSync, nil
}

// Components returns the plugin's consumers, services and producers, or an error that wraps contract.ErrNotServed.
func (p *Plugin) Components() (contract.ComponentsClient, error) {
	if p.components == nil {
		return nil, p.notServed(contract.ServiceComponents)
	}
	return p.components, nil
}

func (p *Plugin) notServed(service string) error {
	return fmt.Errorf("plugin %s (%s) as %s: %w; it serves %v", p.Name, p.Path, service, contract.ErrNotServed, p.services())
}

// canReplace reports whether the plugin provides all services of old. The file may have been replaced by a different plugin.
func (p *Plugin) canReplace(old *Plugin) error {
	for _, service := range old.services() {
		if !slices.Contains(p.services(), service) {
			return p.notServed(service)
		}
	}
	return nil
}

// services lists what the plugin serves.
func (p *Plugin) services() []string {
	var out []string
	if p.agent != nil {
		out = append(out, contract.ServiceAgent)
	}
	if p.failover != nil {
		out = append(out, contract.ServiceFailover)
	}
	if p.cacheSync != nil {
		out = append(out, contract.ServiceCacheSync)
	}
	if p.components != nil {
		out = append(out, contract.ServiceComponents)
	}
	return out
}

// Exited is closed as soon as the process has died, for whatever reason.
func (p *Plugin) Exited() <-chan struct{} { return p.process.exited }

// ExitError is nil while the plugin runs, and after Stop. Otherwise it describes how the process exited, with its last lines of standard
// error. It may block briefly to read them.
func (p *Plugin) ExitError() error {
	select {
	case <-p.process.exited:
	default:
		return nil
	}
	if p.stopping.Load() {
		return nil
	}
	if p.attached {
		return fmt.Errorf("plugin %s (pid %d), which was attached to, is gone", p.Name, p.PID)
	}
	<-p.process.done
	if why := p.killed.Load(); why != nil {
		return fmt.Errorf("plugin %s (%s, pid %d) was killed: %s%s", p.Name, p.Path, p.PID, *why, p.process.output.lastLines())
	}
	return fmt.Errorf("plugin %s (%s, pid %d) exited unexpectedly: %s%s",
		p.Name, p.Path, p.PID, p.process.ending(), p.process.output.lastLines())
}

// Explain adds the process's exit status to the error of a call, if the call failed because the process exited.
func (p *Plugin) Explain(err error) error {
	if errors.Is(err, contract.ErrGone) && p.process.dies() {
		return errors.Join(err, p.ExitError())
	}
	return err
}

// Kill kills a hung plugin without a shutdown call; its supervisor sees a crash. An attached plugin is left to its debugger.
func (p *Plugin) Kill(why string) {
	if p.attached {
		return
	}
	p.killed.Store(&why)
	p.process.kill()
}

// Stop asks the plugin to finish its work, and returns when the process has exited. The plugin is killed if ctx ends, or if it does not
// exit after responding. The error reports the kill or a failed Shutdown. Stop may be called twice, or after a crash.
func (p *Plugin) Stop(ctx context.Context) error {
	p.stopping.Store(true)
	err := p.shutdown(ctx)
	// go-plugin's graceful shutdown blocks if the plugin hangs, so kill the process when ctx ends.
	late := context.AfterFunc(ctx, p.process.kill)
	defer late()
	grace := time.AfterFunc(stopGrace, p.process.kill)
	defer grace.Stop()
	p.closeClient()
	<-p.released
	return err
}

func (p *Plugin) shutdown(ctx context.Context) error {
	select {
	case <-p.process.exited:
		return nil
	default:
	}
	var faults []error
	if p.cacheSync != nil {
		faults = append(faults, p.cacheSync.Shutdown(ctx))
	}
	if p.agent != nil {
		faults = append(faults, p.agent.Shutdown(ctx))
	}
	return errors.Join(faults...)
}

// release waits for the end of the process and cleans up after it; it is the plugin's own goroutine.
func (p *Plugin) release(forget func()) {
	defer close(p.released)
	<-p.process.exited
	p.closeClient()
	if p.agent != nil {
		p.agent.Close()
	}
	if p.cacheSync != nil {
		p.cacheSync.Close()
	}
	<-p.process.done
	forget()
}

// discard kills the plugin without a shutdown call, and waits until it has exited.
func (p *Plugin) discard() {
	p.stopping.Store(true)
	p.process.kill()
	<-p.released
}
