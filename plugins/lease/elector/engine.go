// Package elector is an election plugin whose role is a key on external servers: the node that renews its lease in time leads. Package lease
// decides; this package sends the requests, keeps a directory of the other nodes by their keys, and reports the role to the host. An Engine, such
// as the nats plugin, brings the servers: a Bucket, and its properties.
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

// Engine is a kind of servers that can hold the role, with what a plugin needs to use them.
type Engine struct {
	// Name is the plugin's name, as it stands in profiler.plugin.factory.
	Name string
	// Servers names them in messages, as in "the NATS servers".
	Servers string
	// Properties are the rows of the engine's own properties. Those of the election, as failover.delay, come on top. The nodes
	// announce the values of the Shared rows to each other, so a secret must not be Shared.
	Properties []contract.Property
	// Configure checks the values of the properties, without asking the servers. Connect is called after it.
	Configure func(values contract.PropertyValues) (Connect, error)
	// Dial reaches the processes of other nodes' hosts, which are watched. Nil, as outside of tests, is the network.
	Dial liveness.Dialer
	// Mirror is the one that the servers can keep; nil if they keep none.
	Mirror contract.CacheSync
}

// Connect begins to connect to the servers. That none answers is no error: the election goes on trying.
type Connect func(node Node) (Bucket, error)

// Node is what a connection has to know of the node that it serves.
type Node struct {
	// ID is the node's id, Cluster the name of its cluster.
	ID, Cluster string
	// Client is the name by which the servers' operators recognise the node.
	Client string
	// Beat is the time between two renewals of the lease.
	Beat time.Duration
	Log  *slog.Logger
	// Lost is to be called each time when the connection is lost, and only then: the node reads the role again, and a standby
	// begins its wait for the lease anew.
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

// Plugin returns an engine's plugin, with a clock that tests can turn.
func Plugin(e Engine, version string, log *slog.Logger, clock failover.Clock) contract.Plugin {
	p := &plugin{engine: e, version: version, log: log, clock: clock}
	return contract.Plugin{Name: e.Name, Version: version, Agent: contract.AgentOf(p), Failover: p, CacheSync: e.Mirror}
}

// settings is what the node's properties say about the election.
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

// configure reads the properties. It reports all faults at once, each with its key.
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

// shared returns the values to compare with other nodes, each in one spelling: 1s and 1000 become the same.
func shared(rows []contract.Property, v contract.PropertyValues) map[string]string {
	values := map[string]string{}
	for _, row := range rows {
		switch {
		case !row.Shared:
		case row.Type == property.Duration:
			values[row.Key] = v.Duration(row.Key).String()
		case row.Type == property.Bool:
			values[row.Key] = strconv.FormatBool(v.Bool(row.Key)) // also where the default is left to the election
		default:
			values[row.Key] = v.String(row.Key)
		}
	}
	return values
}
