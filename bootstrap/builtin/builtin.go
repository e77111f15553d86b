// Package builtin carries the plugins of this module inside the bootstrap program, so that one file is a whole installation. The
// host starts its own program once more for each of them: a plugin is a process of its own wherever it comes from.
package builtin

import (
	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/plugins/cachesync/mirror"
	"github.com/understudy-ha/understudy/plugins/failover/elector"
	"github.com/understudy-ha/understudy/plugins/metrics/meter"
	"github.com/understudy-ha/understudy/plugins/trace/tracer"
)

// Names are the plugins that the program carries.
func Names() []string { return []string{"cachesync", "failover", "metrics", "trace"} }

// Main runs a plugin until the host that started it ends it, if the arguments name one. Else it returns at once, with false.
func Main(args []string, version string) bool {
	if len(args) != 2 || args[0] != loader.BuiltInArgument {
		return false
	}
	switch args[1] {
	case "cachesync":
		mirror.Main(version)
	case "failover":
		elector.Main(version)
	case "metrics":
		meter.Main(version)
	case "trace":
		tracer.Main(version)
	default:
		return false
	}
	return true
}
