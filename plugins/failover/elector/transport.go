package elector

import (
	"fmt"
	"log/slog"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/multicast"
	"github.com/understudy-ha/understudy/failover/tcp"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// opener opens the transport that a configuration asks for, and returns a description of it.
type opener func(cfg failover.Config, log *slog.Logger) (failover.Transport, string, error)

func openTransport(cfg failover.Config, log *slog.Logger) (failover.Transport, string, error) {
	if cfg.SocketMode == failover.TCP {
		return openTCP(cfg, log)
	}
	return openMulticast(cfg, log)
}

func openTCP(cfg failover.Config, log *slog.Logger) (failover.Transport, string, error) {
	options := tcp.OptionsFrom(cfg)
	options.Log = log
	if err := options.Validate(); err != nil {
		return nil, "", err
	}
	transport, err := tcp.Open(options)
	if err != nil {
		return nil, "", err
	}
	return transport, transport.Description(), nil
}

func openMulticast(cfg failover.Config, log *slog.Logger) (failover.Transport, string, error) {
	transport, err := multicast.Open(multicast.Config{
		Group: cfg.Group, Port: cfg.Port, Interface: cfg.Interface, TTL: cfg.TTL, Log: log,
	})
	if err != nil {
		return nil, "", fmt.Errorf("failover.group, failover.port, failover.interface: %w", err)
	}
	return transport, transport.Description(), nil
}

// linked is a transport that keeps connections to the other nodes.
type linked interface {
	Peers() []tcp.Peer
	Refused() map[string]uint64
}

var _ linked = (*tcp.Transport)(nil)

// toLinks converts the transport's peers to links, omitting this node.
func toLinks(peers []tcp.Peer) []contract.ElectionLink {
	var links []contract.ElectionLink
	for _, p := range peers {
		if p.Self {
			continue
		}
		link := contract.ElectionLink{
			Name: p.Name, Learned: !p.Configured, Connected: p.Connected, For: p.For, SameAs: p.Twin, Dials: p.Answers > 0, Dropped: p.Dropped,
		}
		if p.Fault != nil {
			link.Fault = p.Fault.Error()
		}
		links = append(links, link)
	}
	return links
}
