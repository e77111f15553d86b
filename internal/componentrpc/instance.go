package componentrpc

import (
	"crypto/rand"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

func encodeInstance(spec component.Spec, options component.Node, env component.Env) *componentv1.Instance {
	return &componentv1.Instance{
		Kind: string(spec.Kind), Name: spec.Name, Options: encodeNode(options),
		Path: []byte(env.Path), Dir: []byte(env.Dir), StateDir: []byte(env.StateDir), MaxContent: env.MaxContent,
		ProcessScope: idOf(env.Process), AdapterScope: idOf(env.Adapter), Step: []byte(env.Step), AllNodes: env.AllNodes,
	}
}

// decodeEnv leaves the logger out.
func decodeEnv(instance *componentv1.Instance, scopes *scopes) component.Env {
	return component.Env{
		Path: string(instance.GetPath()), Dir: string(instance.GetDir()), StateDir: string(instance.GetStateDir()), MaxContent: instance.GetMaxContent(),
		Process: scopes.get(instance.GetProcessScope()), Adapter: scopes.get(instance.GetAdapterScope()), Step: string(instance.GetStep()),
		AllNodes: instance.GetAllNodes(),
	}
}

func encodeNode(node component.Node) *componentv1.Node {
	out := &componentv1.Node{
		Shape: string(node.Shape), Line: int32(node.Line), Text: []byte(node.Text), Key: []byte(node.Key), KeyLine: int32(node.KeyLine),
		Typed: node.Typed,
	}
	for _, item := range node.Items {
		out.Items = append(out.Items, encodeNode(item))
	}
	return out
}

func decodeNode(node *componentv1.Node) component.Node {
	out := component.Node{
		Shape: component.Shape(node.GetShape()), Line: int(node.GetLine()), Text: string(node.GetText()),
		Key: string(node.GetKey()), KeyLine: int(node.GetKeyLine()), Typed: node.GetTyped(),
	}
	for _, item := range node.GetItems() {
		out.Items = append(out.Items, decodeNode(item))
	}
	return out
}

// scopeID is stored in a scope of the node, and names its counterpart in the plugins.
type scopeID struct{ id string }

func idOf(scope *component.Scope) string {
	if scope == nil {
		return ""
	}
	return component.Shared(scope, func() *scopeID { return &scopeID{rand.Text()} }).id
}

// keptScopes bounds the scopes of a plugin. Each term and each reload adds one or two, and only the latest get new instances.
const keptScopes = 64

// scopes are the plugin's counterparts of the node's scopes.
type scopes struct {
	mu     sync.Mutex
	recent []namedScope // most recently used first
}

type namedScope struct {
	id    string
	scope *component.Scope
}

func (s *scopes) get(id string) *component.Scope {
	if id == "" {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found := namedScope{id, &component.Scope{}}
	if i := slices.IndexFunc(s.recent, func(n namedScope) bool { return n.id == id }); i >= 0 {
		found = s.recent[i]
		s.recent = slices.Delete(s.recent, i, i+1)
	}
	s.recent = slices.Insert(s.recent[:min(len(s.recent), keptScopes-1)], 0, found)
	return found.scope
}
