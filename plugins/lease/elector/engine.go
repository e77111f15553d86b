// Package elector is an election plugin that keeps the master role in a key on external servers: the node that renews its lease in time
// leads. Package lease makes the decisions. This package sends the requests, tracks the other nodes through their keys, and reports the
// role to the host. An Engine, such as that of the nats plugin, provides the Bucket and its properties.
package elector

import (
	"errors"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/liveness"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// Engine adapts one kind of server, such as NATS or etcd, to the election.
type Engine struct {
	// Name is the plugin's name in profiler.plugin.factory.
	Name string
	// Servers names the servers in messages, as in "the NATS servers".
	Servers string
	// Properties defines the engine's properties; those of the election, such as failover.delay, are added to them. Nodes publish the
	// values of Shared properties to each other, so a secret must not be Shared.
	Properties []contract.Property
	// Configure validates the property values without contacting the servers, and returns the function that connects.
	Configure func(values contract.PropertyValues) (Connect, error)
	// Dial connects to the master's host process in order to watch it. Nil selects the real network; only tests set it.
	Dial liveness.Dialer
	// Mirror is the mirror stored on these servers; nil if the engine has none.
	Mirror contract.CacheSync
}

// Connect starts connecting to the servers. Unreachable servers are not an error: the election keeps retrying.
type Connect func(node Node) (Bucket, error)

// Node describes the local node to a connection.
type Node struct {
	// ID is the node's id, Cluster the name of its cluster.
	ID, Cluster string
	// Client is the name by which the servers' operators recognise the node.
	Client string
	// Beat is the time between two renewals of the lease.
	Beat time.Duration
	Log  *slog.Logger
	// Lost must be called whenever the connection is lost, and only then: the node reads the role's key again, and a standby restarts its
	// wait for the lease to expire.
	Lost func()
}

// Serve is the main function of an engine's plugin.
func Serve(e Engine, version string) {
	// A few calls a second need no second processor.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	contract.Serve(Plugin(e, version, contract.NewLogger(e.Name, nil), failover.SystemClock()))
}

// Plugin returns an engine's plugin. Tests can pass a fake clock.
func Plugin(e Engine, version string, log *slog.Logger, clock failover.Clock) contract.Plugin {
	p := &plugin{engine: e, version: version, log: log, clock: clock}
	return contract.Plugin{Name: e.Name, Version: version, Agent: contract.AgentOf(p), Failover: p, CacheSync: e.Mirror}
}

// settings holds the election's settings, parsed from the node's properties.
type settings struct {
	timing   lease.Timing
	priority int
	// evidence: the process of the master's host is watched.
	evidence bool
	// unclean: a node whose mirror lacks messages may lead.
	unclean bool
	// shared are the values that should be the same on all nodes, by their keys.
	shared map[string]string
}

// requestTimeout is how long a request to the servers may take: a renewal that gets no answer leaves time for another.
func (s settings) requestTimeout() time.Duration { return s.timing.TTL / 3 }

// peerTimeout is how long after its last write another node counts as running. It may miss one beat.
func (s settings) peerTimeout() time.Duration { return s.timing.Beat * 5 / 2 }

// configure parses the properties. It reports all errors at once, each with its key.
func (e Engine) configure(properties map[string]string) (settings, Connect, error) {
	set, connect, err := e.read(properties)
	return set, connect, errors.Join(err, property.CheckLeased(e.Name, properties))
}

// read is configure without the refusal of properties that only the failover plugin supports.
func (e Engine) read(properties map[string]string) (settings, Connect, error) {
	rows := slices.Clone(e.Properties)
	for _, key := range []string{"failover.delay", "failover.retries", "failover.drift", "failover.priority", "failover.evidence", "failover.unclean"} {
		if !slices.ContainsFunc(rows, func(row contract.Property) bool { return row.Key == key }) {
			rows = append(rows, property.Find(key))
		}
	}
	v, err := property.Read(rows, properties)
	connect, fault := e.Configure(v)
	return settings{
		timing:   lease.NewTiming(v.Duration("failover.delay"), v.Int("failover.retries"), v.Float("failover.drift")),
		priority: v.Int("failover.priority"), evidence: v.Bool("failover.evidence"), unclean: v.Bool("failover.unclean"),
		shared: shared(rows, v),
	}, connect, errors.Join(err, fault)
}

// shared returns the values to compare with other nodes, normalised so that 1s and 1000 are equal.
func shared(rows []contract.Property, v contract.PropertyValues) map[string]string {
	values := map[string]string{}
	for _, row := range rows {
		switch {
		case !row.Shared:
		case row.Type == property.Duration:
			values[row.Key] = v.Duration(row.Key).String()
		case row.Type == property.Bool:
			values[row.Key] = strconv.FormatBool(v.Bool(row.Key)) // even if the election chooses the default
		default:
			values[row.Key] = v.String(row.Key)
		}
	}
	return values
}
