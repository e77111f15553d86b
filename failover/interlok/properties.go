package interlok

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/failover/interlok/rules"
	"github.com/understudy-ha/understudy/internal/property"
)

// DefaultConfig returns Interlok's defaults. Java has none for group and port; these are the ones of its documentation.
func DefaultConfig() Config {
	values, _ := property.Read(properties(), nil) // There is nothing to be wrong.
	return fromValues(values)
}

func properties() []property.Property {
	return property.InInterlok(property.For(property.Failover))
}

// ConfigFromProperties reads a node's properties; what is missing has its default. The warnings are for people. The error joins all errors,
// those of Validate included, each with its key.
func ConfigFromProperties(set map[string]string) (c Config, warnings []string, err error) {
	values, err := property.Read(properties(), set)
	c = fromValues(values)
	c.NodeID, c.Cluster = set["node.id"], set["cluster.name"]
	return c, unheard(values), errors.Join(err, checkPromises(values, c.NodeID), c.Validate())
}

func fromValues(v property.Values) Config {
	seconds := func(key string) time.Duration { return time.Duration(v.Int(key)) * time.Second }
	return Config{
		Mode:  Mode(v.String("failover.socket.mode")),
		Group: v.Addr("failover.group"), GroupPort: v.Int("failover.port"),
		Interface: v.String("failover.interface"), TTL: v.Int("failover.ttl"),
		Host: v.String("failover.tcp.host"), Port: v.Int("failover.tcp.port"), Peers: property.SplitPeers(v.String("failover.tcp.peers")),
		Position: v.Int("failover.secondary.position"),
		Interval: seconds("failover.ping.interval.seconds"), Timeout: seconds("failover.instance.timeout.seconds"),
		HostDelay: v.Duration("failover.delay"), Observer: v.Bool("failover.observe"),
		Listen: rules.DefaultListen, Poll: rules.DefaultPoll,
	}
}

// checkPromises refuses settings whose guarantees an Interlok cluster cannot provide.
func checkPromises(v property.Values, node string) error {
	var faults []error
	if v.Int("failover.members") > 0 {
		faults = append(faults, errors.New("failover.members: an Interlok cluster has no voting; leave it out, or use failover.wire=understudy"))
	}
	if v.IsSet("failover.witness") && v.String("failover.witness") == node {
		faults = append(faults, errors.New("failover.witness: an Interlok cluster has no voting, so it has no use for a witness"))
	}
	return errors.Join(faults...)
}

// unheard names the settings that have no effect in an Interlok cluster.
func unheard(v property.Values) (warnings []string) {
	warn := func(key, reason string) { warnings = append(warnings, fmt.Sprintf("%s: %s", key, reason)) }
	if v.Bool("failover.preempt") {
		warn("failover.preempt", "no node can take the role from a healthy primary of an Interlok cluster; this has no effect")
	}
	if v.Int("failover.priority") != 0 {
		warn("failover.priority", "an Interlok cluster uses only positions; failover.secondary.position counts")
	}
	if v.IsSet("failover.key.file") {
		warn("failover.key.file", "pings of an Interlok cluster are not authenticated, any sender on its network can forge them; this has no effect")
	}
	return warnings
}
