// Package mirror is the cachesync plugin: it mirrors the messages in flight to the other nodes. What it does is in package
// cachesync; this one connects it to the host.
package mirror

import (
	"os"
	"runtime"

	_ "github.com/understudy-ha/understudy/internal/grpcbuffers" // also for the host, which links this package
	"github.com/understudy-ha/understudy/plugins/contract"
)

const name = "cachesync"

// Main is the main function of the plugin's process.
func Main(version string) {
	if os.Getenv("GOMAXPROCS") == "" {
		// Leave half the processors to the host. A change passes through few goroutines here, and with fewer processors Go spends less time
		// waking threads.
		runtime.GOMAXPROCS(max(1, runtime.GOMAXPROCS(0)/2))
	}
	m := newMirror(contract.NewLogger(name, nil))
	m.version = version
	contract.Serve(contract.Plugin{Name: name, Version: version, CacheSync: m})
}
