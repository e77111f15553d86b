package interlok

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/failover/interlok/packet"
	"github.com/understudy-ha/understudy/failover/interlok/rules"
	"github.com/understudy-ha/understudy/failover/wire"
	"github.com/understudy-ha/understudy/internal/property"
)

// Mode is how the members reach each other.
type Mode string

// The modes. Interlok's third mode, JGroups, is not supported.
const (
	Multicast Mode = "multicast"
	TCP       Mode = "tcp"
)

// Config is a node's part of the properties.
type Config struct {
	// NodeID and Cluster must be given. Neither is sent: all members that use the same group and port form one cluster.
	NodeID, Cluster string
	Mode            Mode

	// Group, GroupPort, Interface and TTL say where multicast goes. An empty Interface is the system's choice.
	Group     netip.Addr
	GroupPort int
	Interface string
	TTL       int

	// Host is the address that this node advertises; if it is empty, the node's own. Port is the advertised port, on which it listens in
	// TCP mode. Peers are the other members, each host:port.
	Host  string
	Port  int
	Peers []string

	// Position is this node's place in the order of succession; 0 lets it be allocated.
	Position int
	// Interval is the time between pings, Timeout how long a member may be silent. They must be the same on all.
	Interval, Timeout time.Duration
	// HostDelay is the longest time between two reports of the host.
	HostDelay time.Duration
	// Observer listens, takes no part and never leads.
	Observer bool

	// Listen and Poll are Java's fixed times, which have no property. Only tests change them.
	Listen, Poll time.Duration
}

// These limits are checked here and not in the table of properties, because tests use shorter times.
const (
	minInterval = 10 * time.Millisecond
	maxTimeout  = 24 * time.Hour
	maxPeers    = 64
)

// Lease is how long after a ping this node's host may work; see rules.Config.
func (c Config) Lease() time.Duration { return c.rules().Lease() }

// rules returns the part of the state machine's configuration that comes from the properties.
func (c Config) rules() rules.Config {
	return rules.Config{
		NodeID: c.NodeID, Interval: c.Interval, Timeout: c.Timeout, Listen: c.Listen, Poll: c.Poll,
		HostDelay: c.HostDelay, Position: c.Position, Observer: c.Observer,
	}
}

// Validate reports all errors, each with its property key.
func (c Config) Validate() error {
	faults := []error{
		fault("node.id", wire.ValidID(c.NodeID)),
		fault("cluster.name", wire.ValidID(c.Cluster)),
		property.Check("failover.secondary.position", c.Position),
		c.checkTimes(),
		c.checkHost(),
	}
	switch c.Mode {
	case Multicast:
		faults = append(faults, property.Check("failover.port", c.GroupPort), property.Check("failover.ttl", c.TTL), property.Check("failover.group", c.Group))
		if c.Port != 0 { // Pings say 0, as Java's do.
			faults = append(faults, property.Check("failover.tcp.port", c.Port))
		}
	case TCP:
		faults = append(faults, c.checkTCP())
	default:
		faults = append(faults, property.Check("failover.socket.mode", c.Mode))
	}
	return errors.Join(faults...)
}

func (c Config) checkTimes() error {
	var faults []error
	if c.Interval < minInterval {
		faults = append(faults, fmt.Errorf("%s: %v is too short", "failover.ping.interval.seconds", c.Interval))
	}
	if c.Timeout > maxTimeout {
		faults = append(faults, fmt.Errorf("%s: %v is too long, at most %v", "failover.instance.timeout.seconds", c.Timeout, maxTimeout))
	}
	if c.HostDelay <= 0 {
		faults = append(faults, fmt.Errorf("%s: %v is too short", "failover.delay", c.HostDelay))
	}
	if c.Listen < 0 || c.Poll <= 0 {
		faults = append(faults, errors.New("the times to listen and between polls must be positive"))
	}
	if len(faults) > 0 {
		return errors.Join(faults...)
	}
	if least := rules.LeastPings * c.Interval; c.Timeout < least {
		faults = append(faults, fmt.Errorf("%s: %v is too short for a ping every %v (%s): one lost ping would make a second"+
			" primary; set it to at least %v on all members, Java's too", "failover.instance.timeout.seconds", c.Timeout, c.Interval, "failover.ping.interval.seconds", least))
	} else if most := c.longestTimeout(); most >= least && c.Timeout > most {
		faults = append(faults, fmt.Errorf("%s: %v is too long for a ping every %v (%s): a Java member that has just started becomes primary"+
			" when it has received none for %v, and clocks may differ by a twentieth of the timeout; set it to at most %v on all members",
			"failover.instance.timeout.seconds", c.Timeout, c.Interval, "failover.ping.interval.seconds", c.Listen+c.Poll, most))
	} else if !c.rules().Steady() {
		faults = append(faults, fmt.Errorf("%s: %v is too long: a Java member that has just started becomes primary when it has"+
			" received none for %v; set it to at most 5 on all members", "failover.ping.interval.seconds", c.Interval, c.Listen+c.Poll))
	}
	return errors.Join(faults...)
}

// longestTimeout is the longest Timeout for which the lease still outlasts the next ping, given Java's fixed times; see rules.Config.
func (c Config) longestTimeout() time.Duration {
	return 20 * (c.Listen + c.Poll - c.Interval - c.Interval/4)
}

func (c Config) checkHost() error {
	if len(c.Host) > packet.MaxHost {
		return fmt.Errorf("%s: %q has %d bytes, only %d fit into a ping; use an address or a shorter name", "failover.tcp.host", c.Host, len(c.Host), packet.MaxHost)
	}
	if _, err := packet.Encode(packet.Ping{Host: c.Host, ID: packet.NewID([16]byte{}), Type: packet.Secondary}); err != nil {
		return fmt.Errorf("%s: %q is neither an address nor a host name", "failover.tcp.host", c.Host)
	}
	return nil
}

func (c Config) checkTCP() error {
	faults := []error{property.Check("failover.tcp.port", c.Port), property.Check("failover.tcp.peers", strings.Join(c.Peers, ";"))}
	if len(c.Peers) == 0 {
		faults = append(faults, errors.New("failover.tcp.peers: there are none; name the other members, host:port;host:port"))
	}
	if len(c.Peers) > maxPeers {
		faults = append(faults, fmt.Errorf("failover.tcp.peers: there are %d peers, at most %d are allowed", len(c.Peers), maxPeers))
	}
	return errors.Join(faults...)
}

func fault(key string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}
