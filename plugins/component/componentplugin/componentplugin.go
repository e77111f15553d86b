// Package componentplugin runs components as a plugin in the lib folder of a node:
//
//	func main() { componentplugin.Main(spool.Consumer(), spool.Producer()) }
package componentplugin

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/understudy-ha/understudy/internal/componentrpc"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Main is the body of the plugin's main function. It returns when the node stops the plugin, and exits the process if the node dies or a
// definition is invalid. Nothing may be written to standard output before it is called.
//
// The version that the plugin reports is that of its main module, as go build records it.
func Main(definitions ...component.Definition) {
	name, version := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe"), "unknown"
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		version = info.Main.Version
	}
	server, err := componentrpc.NewServer(version, definitions...)
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
	contract.Serve(contract.Plugin{Name: name, Version: version, Components: server})
}
