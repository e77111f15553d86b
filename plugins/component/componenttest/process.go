package componenttest

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-plugin"

	"github.com/understudy-ha/understudy/internal/componentrpc"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componentplugin"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// envPlugin is set when the suite starts the test binary as a plugin.
const envPlugin = "UNDERSTUDY_COMPONENTTEST_PLUGIN"

// ServeIfPlugin must be the first call in TestMain. The suite starts the test binary again to get a plugin process that it can kill. In that
// process ServeIfPlugin serves the definitions and does not return.
func ServeIfPlugin(definitions ...component.Definition) {
	if os.Getenv(envPlugin) != "" {
		componentplugin.Main(definitions...)
		os.Exit(0)
	}
}

// process is the test binary running as a plugin. It implements componentrpc.Process.
type process struct {
	// definition makes instances in the process.
	definition component.Definition

	command *exec.Cmd
	client  contract.ComponentsClient
	exited  chan struct{}
	killed  atomic.Bool
	output  transcript
}

// startPlugin starts a process that lives as long as the test. The test fails if it exits without being killed.
func startPlugin(t testing.TB, spec component.Spec) *process {
	t.Helper()
	binary, err := os.Executable()
	if err != nil {
		t.Fatalf("find the test binary: %v", err)
	}
	sockets, err := os.MkdirTemp("", "us") //nolint:usetesting // the path of a socket must be short
	if err != nil {
		t.Fatalf("make a folder for the plugin's socket: %v", err)
	}
	p := &process{command: exec.Command(binary, "-test.run=^$"), exited: make(chan struct{})}
	config, environment, err := contract.NewClientConfig(spec.Name)
	if err != nil {
		t.Fatalf("prepare the connection to the plugin: %v", err)
	}
	p.command.Env = slices.Concat(os.Environ(), environment, []string{envPlugin + "=1", "GORACE=halt_on_error=1", plugin.EnvUnixSocketDir + "=" + sockets})
	config.Cmd = p.command
	config.Stderr, config.SyncStdout, config.SyncStderr = &p.output, &p.output, &p.output
	client := plugin.NewClient(config)
	t.Cleanup(func() {
		client.Kill()
		_ = os.RemoveAll(sockets)
	})
	if p.client, err = dispense(client); err != nil {
		t.Fatalf("the test binary did not start as a plugin; does TestMain call componenttest.ServeIfPlugin first?\n%v\n%s", err, &p.output)
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		for !client.Exited() {
			time.Sleep(pollInterval)
		}
		close(p.exited)
	})
	remote := componentrpc.NewPlugin(spec.Name, patience)
	t.Cleanup(func() {
		if client.Exited() && !p.killed.Load() {
			t.Errorf("the plugin process has crashed:\n%s", &p.output)
		}
		p.crash()
		watching.Wait()
		remote.Wait()
	})
	if err := remote.Up(t.Context(), p); err != nil {
		t.Fatalf("%v", err)
	}
	served := remote.Definitions()
	i := slices.IndexFunc(served, func(d component.Definition) bool { return d.Spec.Kind == spec.Kind && d.Spec.Name == spec.Name })
	if i < 0 {
		t.Fatalf("TestMain does not pass the %s %s to componenttest.ServeIfPlugin", spec.Kind, spec.Name)
	}
	p.definition = served[i]
	return p
}

func dispense(client *plugin.Client) (contract.ComponentsClient, error) {
	protocol, err := client.Client()
	if err != nil {
		return nil, err
	}
	service, err := protocol.Dispense(contract.ServiceComponents)
	components, _ := service.(contract.ComponentsClient)
	return components, err
}

func (p *process) Components() (contract.ComponentsClient, error) { return p.client, nil }
func (p *process) Exited() <-chan struct{}                        { return p.exited }

// Kill is called for a plugin that hangs, which counts as a crash.
func (p *process) Kill(reason string) {
	fmt.Fprintln(&p.output, "killed:", reason)
	_ = p.command.Process.Kill()
}

// crash kills the process on purpose.
func (p *process) crash() {
	p.killed.Store(true)
	_ = p.command.Process.Kill()
	<-p.exited
}

// transcript collects text. It is safe for concurrent use.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (t *transcript) Write(data []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(data)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}
