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
	// BuiltIn: Path is the host's own program.
	BuiltIn bool
	// PID is for people: the process may have ended, and the number be another's.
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
	// released is closed when the process has ended and nothing of it is left in here.
	released chan struct{}
}

// stopGrace is how long a plugin that has answered its Shutdown may take to end by itself.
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

// canReplace reports whether the plugin serves all that old did: another one may lie in the place of its file.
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

// ExitError is nil while the plugin runs, and if it ended because of Stop. Else it says how the process ended,
// with the last lines that it wrote to standard error, for which it may wait a moment.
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

// Explain adds to the error of a call how the process ended, if it was that.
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

// Stop asks the plugin to finish what it has under way, ends it, and returns when the process is gone. When
// ctx ends, or the plugin does not end after its answer, it is killed; the error says that it had to be, or
// that its Shutdown failed. Safe after the plugin has died, and twice.
func (p *Plugin) Stop(ctx context.Context) error {
	p.stopping.Store(true)
	err := p.shutdown(ctx)
	// go-plugin's way is polite, but has no end when a plugin hangs: killing the process is its end.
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

// discard kills the plugin without a word and waits until it is gone.
func (p *Plugin) discard() {
	p.stopping.Store(true)
	p.process.kill()
	<-p.released
}
