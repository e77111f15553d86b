package sftp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/understudy-ha/understudy/bootstrap/components/files/remote"
)

var errConnectionLost = errors.New("the connection to the server was lost")

// dialer opens sessions.
type dialer struct {
	endpoint            remote.Endpoint
	keyFile, passphrase string
	knownHosts          string
	legacy              bool
	logins              *remote.Logins
	// jump is nil without a jump host. proxy is zero without a proxy, and is used only for the first connection.
	jump  *dialer
	proxy remote.Endpoint
}

// session is an SSH connection with one SFTP channel.
type session struct {
	*sftp.Client
	ssh  *ssh.Client
	wire *remote.Wire
	// refusesExisting is set for a server that is known to refuse an existing target, as the protocol demands. Some overwrite it.
	refusesExisting bool
}

// Ping implements remote.Session.
func (c *session) Ping() error {
	_, err := c.Getwd()
	return err
}

// Close implements remote.Session.
func (c *session) Close() {
	c.wire.Cut(net.ErrClosed) // first, so that nothing below waits for the server or a jump host
	_ = c.ssh.Close()
	_ = c.Client.Close()
	_ = c.ssh.Wait()
}

// readKey returns nil if there is no key-file. Its errors do not match fs.ErrNotExist, which is for files on the server.
func (d *dialer) readKey() (ssh.Signer, error) {
	if d.keyFile == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(d.keyFile)
	if err != nil {
		return nil, errors.New(err.Error())
	}
	key, err := ssh.ParsePrivateKey(pem)
	if _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); encrypted {
		if d.passphrase == "" {
			return nil, fmt.Errorf("%s is encrypted; set key-passphrase", d.keyFile)
		}
		if key, err = ssh.ParsePrivateKeyWithPassphrase(pem, []byte(d.passphrase)); err != nil {
			return nil, fmt.Errorf("%s: %w; check key-passphrase", d.keyFile, err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not a private key in OpenSSH or PEM format (convert a PuTTY key with puttygen): %w", d.keyFile, err)
	}
	return key, nil
}

// authenticate opens an SSH connection.
func (d *dialer) authenticate(ctx context.Context, wire *remote.Wire) (*ssh.Client, error) {
	key, err := d.readKey()
	if err != nil {
		return nil, fmt.Errorf("key-file: %w", err)
	}
	hosts, err := readKnownHosts(d.knownHosts, d.endpoint.Address())
	if err != nil {
		return nil, fmt.Errorf("known-hosts: %w", err)
	}
	fingerprint := ""
	if key != nil {
		fingerprint = ssh.FingerprintSHA256(key.PublicKey())
	}
	var client *ssh.Client
	err = d.logins.Try(ctx, []string{d.endpoint.String(), d.endpoint.Password, fingerprint}, func() (err error) {
		client, err = d.connect(ctx, wire, hosts, key)
		return err
	})
	return client, err
}

func (d *dialer) login(ctx context.Context, wire *remote.Wire) (*session, error) {
	client, err := d.authenticate(ctx, wire)
	if err != nil {
		return nil, err
	}
	s := &session{ssh: client, wire: wire, refusesExisting: bytes.Contains(client.ServerVersion(), []byte("-OpenSSH"))}
	if err := s.start(); err != nil {
		return nil, fmt.Errorf("the login has succeeded, but the server does not start SFTP: %w", err)
	}
	return s, nil
}

func (d *dialer) connect(ctx context.Context, wire *remote.Wire, hosts *knownHosts, key ssh.Signer) (*ssh.Client, error) {
	offered := ssh.SupportedAlgorithms()
	if d.legacy {
		old := ssh.InsecureAlgorithms()
		offered.KeyExchanges, offered.Ciphers = slices.Concat(offered.KeyExchanges, old.KeyExchanges), slices.Concat(offered.Ciphers, old.Ciphers)
		offered.MACs, offered.HostKeys = slices.Concat(offered.MACs, old.MACs), slices.Concat(offered.HostKeys, old.HostKeys)
	}
	auth := &authentication{key: key, password: d.endpoint.Password}
	config := &ssh.ClientConfig{
		Config: ssh.Config{KeyExchanges: offered.KeyExchanges, Ciphers: offered.Ciphers, MACs: offered.MACs},
		User:   d.endpoint.User, Auth: auth.methods(), HostKeyAlgorithms: hosts.prefer(offered.HostKeys),
		HostKeyCallback: func(address string, peer net.Addr, key ssh.PublicKey) error {
			if err := hosts.check(address, peer, key); err != nil {
				return untrustedError{err}
			}
			return nil
		},
	}
	conn, err := d.dial(ctx, wire)
	if err != nil {
		return nil, err
	}
	secured, channels, requests, err := ssh.NewClientConn(conn, d.endpoint.Address(), config)
	if err == nil {
		return ssh.NewClient(secured, channels, requests), nil
	}
	if untrusted, is := errors.AsType[untrustedError](err); is {
		return nil, untrusted
	}
	_, noAlgorithm := errors.AsType[*ssh.AlgorithmNegotiationError](err)
	switch {
	case noAlgorithm && !d.legacy:
		return nil, fmt.Errorf("%w; for an old server set legacy-algorithms: true", err)
	case remote.NamesLimit(err):
		return nil, fmt.Errorf("%w (%s)", remote.ErrBusy, err.Error())
	case isRefusal(err):
		return nil, fmt.Errorf("%w of %s with %s; check the user and the credentials", remote.ErrLoginRefused, d.endpoint.User, auth)
	}
	return nil, fmt.Errorf("connect: %s", err.Error()) // without io.EOF in its chain, which readers take for the end of a file
}

// untrustedError carries the result of the host key check through the library.
type untrustedError struct{ error }

// start opens the SFTP channel.
func (c *session) start() error {
	channel, requests, err := c.ssh.OpenChannel("session", nil)
	if err != nil {
		return errors.New(err.Error())
	}
	// Both end with the connection.
	go ssh.DiscardRequests(requests)
	go func() { _, _ = io.Copy(io.Discard, channel.Stderr()) }()
	if accepted, err := channel.SendRequest("subsystem", true, ssh.Marshal(struct{ Name string }{"sftp"})); err != nil || !accepted {
		return errors.New("the request for the subsystem was refused")
	}
	watched := watchedChannel{channel, c.wire}
	c.Client, err = sftp.NewClientPipe(watched, watched)
	return err
}

// watchedChannel reports progress to the watchdog. It does so above SSH, whose keep-alive messages continue while the server's file
// system hangs.
//
// It also replaces the io.EOF of a closed channel, which the library would take for the end of a file or of a listing.
type watchedChannel struct {
	channel ssh.Channel
	wire    *remote.Wire
}

func (c watchedChannel) Read(p []byte) (int, error) {
	n, err := c.channel.Read(p)
	c.wire.Progress(n)
	return n, c.lost(err)
}

func (c watchedChannel) Write(p []byte) (int, error) {
	n, err := c.channel.Write(p)
	return n, c.lost(err)
}

// Close is called by the library when it gives up the channel, as after a malformed packet.
func (c watchedChannel) Close() error {
	c.wire.Cut(errConnectionLost)
	return nil
}

func (c watchedChannel) lost(err error) error {
	if err == nil {
		return nil
	}
	c.wire.Cut(errConnectionLost)
	return errConnectionLost
}
