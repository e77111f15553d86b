package cli

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// pluginDebug prints how to connect a node to a plugin that runs under a debugger. It starts nothing.
func (p Process) pluginDebug(args Args) error {
	cfg, _, err := config.Load(loadOptions(args))
	if cfg.LibDir == "" {
		return usageError{err}
	}
	dir, err := filepath.Abs(cfg.LibDir)
	if err != nil {
		return usageError{fmt.Errorf("lib.dir=%s: %w", cfg.LibDir, err)}
	}
	file := filepath.Join(dir, args.PluginDebug)
	if runtime.GOOS == "windows" {
		file += ".exe"
	}
	_, err = fmt.Fprintf(p.Stdout, strings.ReplaceAll(`To debug the plugin NAME:

1. Start it under the debugger, without a node. For a breakpoint in its own code, build it with: go build -gcflags='all=-N -l'

    export %[2]s=1
    dlv exec %[1]s

   It prints a line "export %[3]s=...", and waits.

2. In the shell that starts the node, run that line, and start the node as always:

    bootstrap -Dplugin.start.timeout=10m bootstrap.properties

   The node attaches to the plugin in place of starting it. At a breakpoint the node waits: for the first
   call to a plugin up to plugin.start.timeout, for a lifecycle hook ten seconds, for the election failover.delay x
   failover.retries. The plugin is neither verified nor encrypted nor ended by the node.

You can also debug a plugin of a running node, with its pid from bootstrap plugins: dlv attach PID. An election that does
not answer for 10 s, or failover.delay x failover.retries if that is longer, is killed and started again.
`, "NAME", args.PluginDebug), file, contract.EnvDebug, contract.EnvReattach)
	return err
}
