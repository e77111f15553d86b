package elector

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// plugin adapts a campaign to the plugin contract: Premain starts the campaign, and Shutdown stops it.
type plugin struct {
	engine Engine
	// version is reported to the host.
	version string
	log     *slog.Logger
	clock   failover.Clock
	// sessions are the sessions with the host.
	sessions contract.Sessions

	mu       sync.Mutex // guards the fields below
	campaign *campaign
	end      func() // stops the campaign and waits
}

var (
	_ contract.Lifecycle = (*plugin)(nil)
	_ contract.Ender     = (*plugin)(nil)
	_ contract.Checker   = (*plugin)(nil)
	_ contract.Failover  = (*plugin)(nil)
	_ contract.Survivor  = (*plugin)(nil)
)

// Premain starts the campaign. The node does not claim the role until its host reports, in a session, that it can lead.
func (p *plugin) Premain(ctx context.Context, premain contract.Premain) (contract.Manifest, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.campaign != nil {
		return contract.Manifest{}, fmt.Errorf("the %s plugin has been started already", p.engine.Name)
	}
	set, connect, err := p.engine.configure(premain.Properties)
	if err != nil {
		return contract.Manifest{}, err
	}
	campaign := newCampaign(premain, p.engine, set, p.log, p.clock)
	node := nodeOf(premain, set)
	node.Log, node.Lost = p.log, campaign.disconnected
	campaign.bucket, err = connect(node)
	if err != nil {
		return contract.Manifest{}, err
	}
	// The campaign outlives the call that starts it.
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		campaign.run(life)
		campaign.bucket.Close()
	}()
	p.campaign = campaign
	p.end = func() {
		cancel()
		<-ended
	}
	return contract.Manifest{Name: p.engine.Name, Version: p.version, Interests: []contract.Interest{{Kind: profiler.KindAdapter, Lifecycle: true, Observes: true}}}, nil
}

// nodeOf describes the node to a connection. The caller adds Log and Lost.
func nodeOf(premain contract.Premain, set settings) Node {
	return Node{
		ID: premain.NodeID, Cluster: premain.Cluster, Client: fmt.Sprintf("understudy %s %s", premain.Cluster, premain.NodeID),
		Beat: set.timing.Beat,
	}
}

// running returns the campaign once Premain has started it.
func (p *plugin) running() (*campaign, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.campaign == nil {
		return nil, fmt.Errorf("the %s plugin has not been started: premain comes first", p.engine.Name)
	}
	return p.campaign, nil
}

// Before blocks the adapter's start until this node is the master. A current host learns of a promotion through the session; a host of the
// first release treats the return of this call as the promotion.
func (p *plugin) Before(ctx context.Context, at profiler.Joinpoint) error {
	if at.Kind != profiler.KindAdapter || at.Transition != profiler.TransitionStart {
		return nil
	}
	c, err := p.running()
	if err != nil {
		return err
	}
	return c.awaitMaster(ctx)
}

// After has nothing to do.
func (p *plugin) After(context.Context, profiler.Joinpoint, error) error { return nil }

// Shutdown ends the campaign. The lease of a master that has not resigned runs out.
func (p *plugin) Shutdown(context.Context) error {
	p.mu.Lock()
	end := p.end
	p.mu.Unlock()
	p.sessions.Close()
	if end != nil {
		end()
	}
	return nil
}

// Session answers each report of the host with the role, and sends the role unasked when it changes.
func (p *plugin) Session(ctx context.Context, reports <-chan contract.HostReport, send func(contract.RoleReport) error) error {
	c, err := p.running()
	if err != nil {
		return err
	}
	ctx, end := p.sessions.Open(ctx, c.hostLost)
	defer end()

	reported := false
	_, changed := c.role()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case report, open := <-reports:
			if !open {
				return nil
			}
			c.takeReport(report)
			reported = true
		case <-changed:
		}
		var answer contract.RoleReport
		answer, changed = c.role()
		if !reported {
			answer.Valid, answer.EchoClock = 0, 0 // Both refer to a host report in this session, and none has arrived.
		}
		if err := send(answer); err != nil {
			return err
		}
	}
}

// Resign gives up a term, and returns once the resignation is stored in the key.
func (p *plugin) Resign(ctx context.Context, term contract.Term, successor string) error {
	c, err := p.running()
	if err != nil {
		return err
	}
	return c.resign(ctx, term, successor)
}

// HostExited releases the lease of a host that has crashed.
func (p *plugin) HostExited(ctx context.Context) error {
	c, err := p.running()
	if err != nil {
		return err
	}
	c.hostLost()
	c.mu.Lock()
	c.machine.ResignAfterCrash()
	c.publishLocked()
	c.mu.Unlock()
	wake(c.wakeLease)
	return c.await(ctx, func() bool { return !c.machine.Resigning() })
}

// Status returns this node's view of the cluster.
func (p *plugin) Status(context.Context) (contract.ElectionStatus, error) {
	c, err := p.running()
	if err != nil {
		return contract.ElectionStatus{}, err
	}
	return c.status(), nil
}

// Pause stops all promotions in the cluster, or allows them again.
func (p *plugin) Pause(ctx context.Context, on bool) error {
	c, err := p.running()
	if err != nil {
		return err
	}
	return c.pause(ctx, on)
}

// ChangeMembers removes or readmits a node. This election has no voters among the nodes.
func (p *plugin) ChangeMembers(ctx context.Context, change contract.MembersChange) ([]string, error) {
	c, err := p.running()
	if err != nil {
		return nil, err
	}
	return nil, c.changeMembers(ctx, change)
}
