package contract

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"

	"github.com/hashicorp/go-plugin"
)

const (
	// EnvDebug set to 1 makes a plugin serve without a host, under a debugger: it prints what to export for the host.
	EnvDebug = "UNDERSTUDY_PLUGIN_DEBUG"
	// EnvReattach lists for the host the plugins that are already running: a JSON object, name of the plugin to Reattachment.
	EnvReattach = "UNDERSTUDY_REATTACH_PLUGINS"
)

// Reattachment is where a plugin listens that was started without a host.
type Reattachment struct {
	PID      int    `json:"pid"`
	Protocol int    `json:"protocol"`
	Network  string `json:"network"`
	Address  string `json:"address"`
}

// Addr is the address to connect to.
func (r Reattachment) Addr() (net.Addr, error) {
	switch r.Network {
	case "unix":
		return net.ResolveUnixAddr("unix", r.Address)
	case "tcp":
		return net.ResolveTCPAddr("tcp", r.Address)
	}
	return nil, fmt.Errorf("network %q: want unix or tcp", r.Network)
}

// ParseReattach reads the value of EnvReattach; empty means none.
func ParseReattach(text string) (map[string]Reattachment, error) {
	if text == "" {
		return nil, nil
	}
	var out map[string]Reattachment
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		return nil, fmt.Errorf("%s: %w; take the line that the plugin has printed as it is", EnvReattach, err)
	}
	for name, to := range out {
		if _, err := to.Addr(); err != nil {
			return nil, fmt.Errorf("%s: plugin %s: %w", EnvReattach, name, err)
		}
	}
	return out, nil
}

// serveDebug serves until the process is ended. There is no host that could end it, and no certificate: the socket is
// reachable for this user alone.
func serveDebug(p Plugin, config *plugin.ServeConfig) {
	ready := make(chan *plugin.ReattachConfig, 1)
	config.Test = &plugin.ServeTestConfig{Context: context.Background(), ReattachConfigCh: ready}
	go func() {
		if at := <-ready; at != nil {
			fmt.Fprint(os.Stdout, exportLine(p.Name, at))
		}
	}()
	plugin.Serve(config)
}

// exportLine is what a developer copies into the shell that starts the host.
func exportLine(name string, at *plugin.ReattachConfig) string {
	text, err := json.Marshal(map[string]Reattachment{name: {
		PID: at.Pid, Protocol: at.ProtocolVersion, Network: at.Addr.Network(), Address: at.Addr.String(),
	}})
	if err != nil {
		return err.Error() + "\n"
	}
	return fmt.Sprintf("%s waits for a node. In the shell that starts it:\n\n    export %s='%s'\n\nCtrl-C ends the plugin.\n",
		name, EnvReattach, text)
}
