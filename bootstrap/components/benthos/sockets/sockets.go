// Package sockets makes Benthos's socket and websocket clients connect through package connect. The input and the output socket are
// replaced, because they have no hook for a dialer. Their options and the bytes on the wire are those of the originals.
package sockets

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/gorilla/websocket"
	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/internal/connect"
)

// probeEvery is how often a websocket server that sends nothing is probed on a new connection. Pings could lose messages: a side that
// closes with an unread ping or pong resets the connection.
const probeEvery = 15 * time.Second

// Benthos's websocket components copy this dialer for each connection.
func init() {
	websocket.DefaultDialer.NetDialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return websocketDialer(address).DialContext(ctx, network, address)
	}
}

// probed has the addresses of each call of Probe by its context. It belongs to the process, like the dialer.
var probed sync.Map

// Probe turns on the probes of the websocket connections that are made to these host:port until ctx ends.
func Probe(ctx context.Context, addresses []string) {
	probed.Store(ctx, addresses)
	context.AfterFunc(ctx, func() { probed.Delete(ctx) })
}

func websocketDialer(address string) connect.Dialer {
	dialer := connect.Dialer{OneWay: true, Greeting: connect.HTTP}
	for _, value := range probed.Range {
		if addresses, _ := value.([]string); slices.Contains(addresses, address) {
			dialer.ProbeEvery = probeEvery
		}
	}
	return dialer
}

// Register replaces the input and the output socket.
func Register(environment *service.Environment) error {
	in, inErr := specOf(environment.GetInputConfig("socket"))
	out, outErr := specOf(environment.GetOutputConfig("socket"))
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	return errors.Join(environment.RegisterBatchInput("socket", in, newInput), environment.RegisterOutput("socket", out, newOutput))
}

func specOf(original *service.ConfigView, found bool) (*service.ConfigSpec, error) {
	if !found {
		return nil, errors.New("the type socket is not registered")
	}
	text, err := original.FormatJSON()
	if err != nil {
		return nil, err
	}
	spec := service.NewConfigSpec()
	return spec, spec.EncodeJSON(text)
}

// Address returns the host:port that a socket or websocket client with these options dials, or "".
func Address(options *yaml.Node) string {
	var given struct {
		Address, URL string
		Proxy        string `yaml:"proxy_url"`
	}
	_ = options.Decode(&given) // Benthos checks the options
	target, err := url.Parse(cmp.Or(given.Proxy, given.URL))
	if err != nil || target.Host == "" {
		return given.Address
	}
	port := "80"
	if target.Scheme == "wss" || target.Scheme == "https" {
		port = "443"
	}
	return net.JoinHostPort(target.Hostname(), cmp.Or(target.Port(), port))
}

// server has the options that the input and the output share.
type server struct {
	network, address string
	// tls is nil without encryption.
	tls *tls.Config
}

func readServer(parsed *service.ParsedConfig) (server, error) {
	network, networkErr := parsed.FieldString("network")
	address, addressErr := parsed.FieldString("address")
	settings, enabled, err := parsed.FieldTLSToggled("tls")
	if !enabled {
		settings = nil
	}
	return server{network, address, settings}, errors.Join(networkErr, addressErr, err)
}

func (s server) dial(ctx context.Context) (net.Conn, error) {
	dialer := connect.Dialer{OneWay: true}
	if s.tls != nil {
		dialer.Greeting = connect.Handshake
	}
	plain, err := dialer.DialContext(ctx, s.network, s.address)
	if err != nil || s.tls == nil {
		return plain, err
	}
	ctx, cancel := context.WithTimeout(ctx, websocket.DefaultDialer.HandshakeTimeout)
	defer cancel()
	secured := tls.Client(plain, s.tls)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return secured, nil
}
