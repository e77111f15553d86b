package httpclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/plugins/component"
)

// lingerTime is how long a test waits for the server to end the connection. With TLS 1.3, a server refuses a client certificate only
// after the handshake.
const lingerTime = 200 * time.Millisecond

// TestConnection connects to the host of the URL, with the TLS handshake for https. It sends no request, so it does not test the login.
func (b *base) TestConnection(ctx context.Context) error {
	address, fixed := b.config.address.origin()
	if !fixed {
		return fmt.Errorf("%w: the host in url depends on the message", component.ErrNoConnectionTest)
	}
	settings, _, err := b.config.security.load()
	if err != nil {
		return err
	}
	proxy := b.config.proxy
	if proxy == nil {
		if proxy, err = http.ProxyFromEnvironment(&http.Request{URL: address}); err != nil {
			return errors.New("the proxy in the environment is not a valid URL") // the error may quote its password
		}
	}
	if b.config.timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, b.config.timeout)
		defer cancel()
		ctx = limited
	}
	if proxy == nil {
		return probe(ctx, address, settings)
	}
	if err := probe(ctx, proxy, settings); err != nil {
		return fmt.Errorf("proxy: %w", err)
	}
	return fmt.Errorf("%w: the proxy %s is reachable, but only a request gets through it", component.ErrNoConnectionTest, proxy.Host)
}

func probe(ctx context.Context, address *url.URL, settings *tls.Config) error {
	var secure *tls.Config
	port := "80"
	switch address.Scheme {
	case "https":
		secure, port = cmp.Or(settings, &tls.Config{}), "443"
	case "socks5", "socks5h":
		port = "1080"
	}
	host := net.JoinHostPort(address.Hostname(), cmp.Or(address.Port(), port))
	connection, err := connect.Dialer{}.DialTLS(ctx, host, secure)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", host, err)
	}
	defer func() { _ = connection.Close() }()
	if err = connection.SetReadDeadline(time.Now().Add(lingerTime)); err == nil {
		_, err = connection.Read(make([]byte, 1))
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("%s has closed the connection: %w", host, err)
	}
	return nil
}

// origin returns the scheme and the host, unless an expression may change them.
func (t urlTemplate) origin() (*url.URL, bool) {
	if len(t) == 0 || t[0].expression {
		return nil, false
	}
	scheme, rest, _ := strings.Cut(t[0].text, "://")
	authority := upTo(rest, "/?#")
	address, err := parseURL(scheme + "://" + authority)
	return address, err == nil && (len(t) == 1 || authority != rest)
}
