// Command etcd is the plugin that elects the master by a key on etcd servers. `make dist` puts it into lib. Package plugins/lease/elector is the
// election; this package is the bucket that it asks for.
//
// etcd's client has an election of its own, concurrency.Election. It is not used: it has no handover to a named node and no order among the
// candidates, and its leases end by the clock of a server. The shared election has all that, and needs no more of etcd than that a write
// names the revision that it replaces.
package main

import (
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// version is set by the build.
var version = "dev"

func main() { elector.Serve(engine(), version) }

func engine() elector.Engine {
	return elector.Engine{
		Name: property.Etcd, Servers: "the etcd servers", Properties: property.For(property.Etcd),
		Configure: func(values contract.PropertyValues) (elector.Connect, error) {
			c, err := configure(values)
			return func(node elector.Node) (elector.Bucket, error) { return newStore(c, node), nil }, err
		},
	}
}
