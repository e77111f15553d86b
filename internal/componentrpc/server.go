// Package componentrpc runs the components of plugins/component in another process. Its protocol is understudy.component.v1.
//
// In the plugin, [Server] builds instances, and a serverSession runs each one. In the node, [Plugin] provides definitions whose instances
// are proxies. A proxy has one clientSession for each process of the plugin, and opens a new one after a restart.
package componentrpc

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"runtime/debug"

	"google.golang.org/grpc"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

var discard = slog.New(slog.DiscardHandler)

// Server serves the components of a registry.
type Server struct {
	componentv1.UnimplementedComponentServiceServer
	registry *component.Registry
	version  string
	scopes   scopes
}

// NewServer returns a server. version is that of the plugin.
func NewServer(version string, definitions ...component.Definition) (*Server, error) {
	s := &Server{registry: &component.Registry{}, version: version}
	return s, s.registry.Register(definitions...)
}

// Describe implements componentv1.ComponentServiceServer.
func (s *Server) Describe(context.Context, *componentv1.DescribeRequest) (*componentv1.DescribeResponse, error) {
	response := &componentv1.DescribeResponse{Version: s.version}
	for _, definition := range s.registry.Definitions() {
		spec, err := json.Marshal(definition.Spec)
		if err != nil {
			return nil, err
		}
		response.Specs = append(response.Specs, string(spec))
	}
	return response, nil
}

// Check implements componentv1.ComponentServiceServer.
func (s *Server) Check(_ context.Context, request *componentv1.CheckRequest) (*componentv1.CheckResponse, error) {
	response := &componentv1.CheckResponse{}
	err := protect(discard, func() error {
		made, err := s.build(request.GetInstance(), discard)
		if err != nil {
			return err
		}
		response.Status = made.status(false)
		_, response.Rescans = made.Component.(component.Rescanner)
		_, response.TestsConnection = made.Component.(component.ConnectionTester)
		if surveyor, is := made.Component.(component.Surveyor); is && request.GetSurvey() {
			for _, f := range surveyor.Survey() {
				response.Findings = append(response.Findings, &componentv1.Finding{Option: []byte(f.Option), Message: []byte(f.Message), Warning: f.Warning})
			}
		}
		return nil
	})
	for _, e := range component.OptionErrors(err, int(request.GetInstance().GetOptions().GetLine())) {
		response.Errors = append(response.Errors, &componentv1.OptionError{Line: int32(e.Line), Option: []byte(e.Option), Message: []byte(e.Message)})
	}
	return response, nil
}

// Session implements componentv1.ComponentServiceServer.
func (s *Server) Session(stream grpc.BidiStreamingServer[componentv1.Frame, componentv1.Frame]) error {
	serveSession(stream.Context(), s, stream)
	return nil
}

// instance is a component with its description.
type instance struct {
	component.Component
	spec component.Spec
}

func (s *Server) build(from *componentv1.Instance, log *slog.Logger) (*instance, error) {
	definition, found := s.registry.Lookup(component.Kind(from.GetKind()), from.GetName())
	if !found {
		return nil, fmt.Errorf("the plugin has no %s %q", from.GetKind(), from.GetName())
	}
	env := decodeEnv(from, &s.scopes)
	env.Logger = log
	made, err := definition.Build(decodeNode(from.GetOptions()), env)
	if err != nil {
		return nil, err
	}
	return &instance{Component: made, spec: definition.Spec}, nil
}

func (i *instance) status(rescanned bool) *componentv1.Status {
	capabilities, _ := json.Marshal(component.CapabilitiesOf(i.spec, i.Component)) // it has only flags
	status := &componentv1.Status{Capabilities: string(capabilities), Rescanned: rescanned}
	if connector, is := i.Component.(component.Connector); is {
		status.Unconnected = encodeFailure(connector.Unconnected())
	}
	if backlogger, is := i.Component.(component.Backlogger); is {
		if backlog, measured := backlogger.Backlog(); measured {
			status.Backlog = encodeBacklog(backlog)
		}
	}
	return status
}

// protect turns a panic into an error, as the node does for the components in its own process.
func protect(log *slog.Logger, call func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			log.Error("the component panicked", "panic", r, "stack", string(debug.Stack()))
			err = fmt.Errorf("panicked: %v", r)
		}
	}()
	return call()
}
