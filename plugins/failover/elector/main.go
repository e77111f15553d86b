// Package elector is the failover plugin: it takes part in the election over multicast or TCP, holds the adapter's start until this node is
// promoted, and notifies the host whenever the role changes. With failover.wire=interlok the election is that of an Interlok cluster.
package elector

import (
	"os"
	"runtime"

	"github.com/understudy-ha/understudy/plugins/contract"
)

const name = "failover"

// Main is the main function of the plugin's process.
func Main(version string) {
	// One processor is enough for a few datagrams and calls a second. With more, the runtime wakes idle threads, which would be most of a
	// standby's cost.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	p := newPlugin(contract.NewLogger(name, nil), openTransport, nil)
	p.version = version
	p.die = func() { os.Exit(1) }
	contract.Serve(contract.Plugin{Name: name, Version: version, Agent: contract.AgentOf(p), Failover: p})
}
