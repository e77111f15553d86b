package componentrpc

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// proxy stands for an instance in a plugin. The instance exists between Open and Close, and is built and opened again in each new process.
type proxy struct {
	plugin   *Plugin
	instance *componentv1.Instance
	log      *slog.Logger
	status   atomic.Pointer[status]
	// testable is set if the instance is a component.ConnectionTester.
	testable bool

	// opening holds a token while a session is started or ended. It guards host.
	opening chan struct{}
	// host is that of Open; nil while the proxy is closed.
	host    component.Host
	session atomic.Pointer[clientSession]
	// rescan is replaced by each Open.
	rescan atomic.Pointer[signal]
}

// status is the latest report of the instance.
type status struct {
	capabilities component.Capabilities
	unconnected  error
	backlog      *componentv1.Backlog
}

// signal is a channel that is closed once.
type signal struct {
	done chan struct{}
	once sync.Once
}

func newProxy(plugin *Plugin, spec component.Spec, config *component.Config, env component.Env) (component.Component, error) {
	p := &proxy{plugin: plugin, instance: encodeInstance(spec, config.Node(), env), log: env.Logger, opening: make(chan struct{}, 1)}
	checked, err := plugin.check(&componentv1.CheckRequest{Instance: p.instance})
	if err != nil {
		return nil, err
	}
	p.rescan.Store(&signal{done: make(chan struct{})})
	p.setStatus(checked.GetStatus())
	p.testable = checked.GetTestsConnection()
	switch {
	case spec.Kind == component.KindService:
		return serviceProxy{p}, nil
	case spec.Kind == component.KindProducer:
		return producerProxy{p}, nil
	case checked.GetRescans():
		return rescannerProxy{consumerProxy{p}}, nil
	}
	return consumerProxy{p}, nil
}

func (p *proxy) setStatus(reported *componentv1.Status) {
	next := &status{unconnected: decodeFailure(reported.GetUnconnected()), backlog: reported.GetBacklog()}
	if json.Unmarshal([]byte(reported.GetCapabilities()), &next.capabilities) != nil {
		next.capabilities = component.Capabilities{}
	}
	p.status.Store(next)
	if rescan := p.rescan.Load(); reported.GetRescanned() {
		rescan.once.Do(func() { close(rescan.done) })
	}
}

func (p *proxy) notice(frame *componentv1.Frame) {
	switch body := frame.GetBody().(type) {
	case *componentv1.Frame_Status:
		p.setStatus(body.Status)
	case *componentv1.Frame_Log:
		writeLog(p.log, body.Log)
	}
}

// Restrict implements component.Restricter.
func (p *proxy) Restrict(declared component.Capabilities) component.Capabilities {
	now := p.status.Load().capabilities
	return component.Capabilities{
		Redelivers:        declared.Redelivers && now.Redelivers,
		Requeues:          declared.Requeues && now.Requeues && now.Redelivers, // see decodeSpecs
		SharesWork:        declared.SharesWork && now.SharesWork,
		SenderWaits:       declared.SenderWaits && now.SenderWaits,
		RemovesDuplicates: declared.RemovesDuplicates && now.RemovesDuplicates,
		Fences:            declared.Fences && now.Fences,
		Pure:              declared.Pure && now.Pure,
		Replies:           declared.Replies && now.Replies,
	}
}

// Survey implements component.Surveyor.
func (p *proxy) Survey() []component.Finding {
	checked, err := p.plugin.check(&componentv1.CheckRequest{Instance: p.instance, Survey: true})
	if err != nil {
		return []component.Finding{{Message: err.Error()}}
	}
	var findings []component.Finding
	for _, f := range checked.GetFindings() {
		findings = append(findings, component.Finding{Option: string(f.GetOption()), Message: string(f.GetMessage()), Warning: f.GetWarning()})
	}
	return findings
}

// Unconnected implements component.Connector.
func (p *proxy) Unconnected() error {
	if err := p.plugin.unavailable(); err != nil {
		return err
	}
	if p.usableSession() == nil {
		return nil // the next call opens a new instance
	}
	return p.status.Load().unconnected
}

// TestConnection implements component.ConnectionTester, in a session of its own.
func (p *proxy) TestConnection(ctx context.Context) error {
	if !p.testable {
		return component.ErrNoConnectionTest
	}
	conn, err := p.plugin.connect(ctx)
	if err != nil {
		return err
	}
	session, err := newClientSession(ctx, p.plugin, conn, p.notice)
	if err != nil {
		return err
	}
	defer session.end()
	test := &componentv1.Open{Instance: p.instance, LogLevel: int32(lowestLevel(ctx, p.log))}
	_, err = session.call(ctx, &componentv1.Call{Method: &componentv1.Call_TestConnection{TestConnection: test}})
	return err
}

// Open implements component.Component.
func (p *proxy) Open(ctx context.Context) error {
	if err := p.lock(ctx); err != nil {
		return err
	}
	defer p.unlock()
	if p.host == nil {
		p.rescan.Store(&signal{done: make(chan struct{})})
	}
	_, err := p.openLocked(ctx)
	if errors.Is(err, errInterrupted) { // the process may have died just before
		_, err = p.openLocked(ctx)
	}
	if err == nil {
		p.host = component.HostFrom(ctx)
	}
	return err
}

// Close implements component.Component.
func (p *proxy) Close(ctx context.Context) error {
	p.opening <- struct{}{}
	defer p.unlock()
	p.host = nil
	session := p.session.Swap(nil)
	if session == nil {
		return nil
	}
	defer session.end()
	_, err := session.call(ctx, &componentv1.Call{Method: &componentv1.Call_Close{Close: &componentv1.Empty{}}})
	if errors.Is(err, errInterrupted) {
		return nil // the instance has ended with its process
	}
	return err
}

func (p *proxy) lock(ctx context.Context) error {
	select {
	case p.opening <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (p *proxy) unlock() { <-p.opening }

func (p *proxy) usableSession() *clientSession {
	if session := p.session.Load(); session != nil && !session.broken.Load() {
		return session
	}
	return nil
}

// reopen returns a usable session. After a crash it waits for the new process, and opens the instance there if the node still leads.
func (p *proxy) reopen(ctx context.Context) (*clientSession, error) {
	if session := p.usableSession(); session != nil {
		return session, nil
	}
	if err := p.lock(ctx); err != nil {
		return nil, err
	}
	defer p.unlock()
	if p.host == nil {
		return nil, errors.New("the component is not open")
	}
	return p.openLocked(component.WithHost(ctx, p.host))
}

func (p *proxy) openLocked(ctx context.Context) (*clientSession, error) {
	if session := p.usableSession(); session != nil {
		return session, nil
	}
	if old := p.session.Swap(nil); old != nil {
		old.end()
	}
	conn, err := p.plugin.connect(ctx)
	if err != nil {
		return nil, err
	}
	host := component.HostFrom(ctx)
	if err := host.Leads(); err != nil {
		return nil, err
	}
	session, err := newClientSession(ctx, p.plugin, conn, p.notice)
	if err != nil {
		return nil, err
	}
	takeover := host.Takeover()
	open := &componentv1.Open{Instance: p.instance, LogLevel: int32(lowestLevel(ctx, p.log)), TakeoverMirrored: takeover.Mirrored}
	if !takeover.Since.IsZero() {
		open.TakeoverSince = encodeTime(takeover.Since)
	}
	if _, err := session.call(ctx, &componentv1.Call{Method: &componentv1.Call_Open{Open: open}}); err != nil {
		session.end()
		return nil, err
	}
	p.session.Store(session)
	return session, nil
}
