package contracttest

import (
	"context"
	"io"
	"strconv"
	"strings"

	"github.com/hashicorp/go-plugin/runner"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// started presents a process to go-plugin after its handshake. go-plugin's own runner could not give it a node's standard input.
type started struct{ process *rawProcess }

var _ runner.Runner = started{}

func (s started) Start(context.Context) error     { return nil }
func (s started) Kill(context.Context) error      { return s.process.command.Process.Kill() }
func (s started) Diagnose(context.Context) string { return "" }
func (s started) Name() string                    { return s.process.command.Path }
func (s started) ID() string                      { return strconv.Itoa(s.process.command.Process.Pid) }

func (s started) Wait(context.Context) error {
	<-s.process.ended
	return nil
}

func (s started) Stdout() io.ReadCloser {
	return io.NopCloser(strings.NewReader(contract.NormalizeHandshake(s.process.hello) + "\n"))
}

// Stderr is empty, because the plugin's log goes to that of the test.
func (s started) Stderr() io.ReadCloser { return io.NopCloser(strings.NewReader("")) }

func (s started) PluginToHost(network, address string) (string, string, error) {
	return network, address, nil
}

func (s started) HostToPlugin(network, address string) (string, string, error) {
	return network, address, nil
}
