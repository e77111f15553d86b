package contract

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/understudy-ha/understudy/profiler"
)

// Servable is what Serve takes: a Plugin, or an agent alone. Premain is all that an agent must have. What else it can do is found by its
// methods: Lifecycle, Steps, MessageHook, PropertyOwner, Checker, Ender. Name and version of an agent that is served alone are those of its
// binary, unless its manifest sets them.
type Servable interface {
	Premain(ctx context.Context, premain Premain) (Manifest, error)
}

// Lifecycle is an agent that is called before and after lifecycle changes. See Agent for the methods.
type Lifecycle interface {
	Before(ctx context.Context, at profiler.Joinpoint) error
	After(ctx context.Context, at profiler.Joinpoint, failure error) error
}

// Steps is an agent that takes finished steps. See Agent for what the method means.
type Steps interface {
	Steps(ctx context.Context, events []profiler.StepEvent, dropped uint64) error
}

// Borrower is an agent that declares whether it is done with a batch of steps when its method Steps returns.
//
// Deprecated: every batch is now newly allocated, so the declaration has no effect.
type Borrower interface {
	BorrowsSteps() bool
}

// Ender is an agent that has work to finish at shutdown.
type Ender interface {
	Shutdown(ctx context.Context) error
}

// AgentOf completes a value that has Premain and some optional methods to an Agent. The missing methods do nothing, and never veto.
func AgentOf(s Servable) Agent {
	if whole, ok := s.(Agent); ok {
		return whole
	}
	adapted := adaptedAgent{Servable: s}
	if hook, ok := s.(MessageHook); ok {
		return askedAgent{adaptedAgent: adapted, MessageHook: hook}
	}
	return adapted
}

// adaptedAgent implements Agent for a value that has only some of its methods.
type adaptedAgent struct{ Servable }

func (a adaptedAgent) Before(ctx context.Context, at profiler.Joinpoint) error {
	if hook, ok := a.Servable.(Lifecycle); ok {
		return hook.Before(ctx, at)
	}
	return nil
}

func (a adaptedAgent) After(ctx context.Context, at profiler.Joinpoint, failure error) error {
	if hook, ok := a.Servable.(Lifecycle); ok {
		return hook.After(ctx, at, failure)
	}
	return nil
}

func (a adaptedAgent) Steps(ctx context.Context, events []profiler.StepEvent, dropped uint64) error {
	if taker, ok := a.Servable.(Steps); ok {
		return taker.Steps(ctx, events, dropped)
	}
	return nil
}

func (a adaptedAgent) Shutdown(ctx context.Context) error {
	if ender, ok := a.Servable.(Ender); ok {
		return ender.Shutdown(ctx)
	}
	return nil
}

func (a adaptedAgent) Properties() []Property {
	if owner, ok := a.Servable.(PropertyOwner); ok {
		return owner.Properties()
	}
	return nil
}

func (a adaptedAgent) Check(ctx context.Context, premain Premain) (warnings []string, err error) {
	if checker, ok := a.Servable.(Checker); ok {
		return checker.Check(ctx, premain)
	}
	return nil, nil
}

// askedAgent is an agent that has a MessageHook, too.
type askedAgent struct {
	adaptedAgent
	MessageHook
}

// Premain makes Plugin a Servable. It calls the Premain of the plugin's agent.
func (p Plugin) Premain(ctx context.Context, premain Premain) (Manifest, error) {
	if p.Agent == nil {
		return Manifest{}, fmt.Errorf("plugin %s as %s: %w", p.Name, ServiceAgent, ErrNotServed)
	}
	return p.Agent.Premain(ctx, premain)
}

// asPlugin returns a Plugin unchanged, and wraps a bare agent in one.
func asPlugin(what Servable) Plugin {
	if p, ok := what.(Plugin); ok {
		return p
	}
	p := Plugin{Name: ownName(), Version: ownVersion()}
	p.Agent = AgentOf(what)
	return p
}

// introduced fills in the defaults of an agent's manifest, and refuses an interest whose method the agent lacks.
func introduced(manifest Manifest, p *agentPlugin) (Manifest, error) {
	if manifest.Name == "" {
		manifest.Name = p.name
	}
	if manifest.Version == "" {
		manifest.Version = p.version
	}
	for _, i := range manifest.Interests {
		if _, asked := p.impl.(MessageHook); i.Messages != nil && !asked {
			return Manifest{}, errors.New("the manifest asks for messages, and the agent has no method Message")
		}
	}
	return manifest, nil
}

// ownName is the name of the binary, without .exe.
func ownName() string {
	return strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
}

// ownVersion is the version of the main module, as go install and go build stamp it.
func ownVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "unknown"
}
