package httpclient

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
)

// connections is the transport of a Client. It replaces its pool when a certificate has been renewed, and when a connection has failed or
// leads to a server that is unavailable: net/http would keep a dead HTTP/2 connection for minutes, and never resolve the name again.
// Requests in progress continue in the old pool. It is safe for concurrent use.
type connections struct {
	config *config
	log    *slog.Logger

	mu sync.Mutex
	// settings may be nil, and stamp is the security.stamp of the last attempt to load them. All three are guarded by mu.
	pool     *http.Transport
	settings *tls.Config
	stamp    string
}

func newConnections(c *config, settings *tls.Config, stamp string, log *slog.Logger) *connections {
	return &connections{config: c, log: log, pool: newPool(c, settings), settings: settings, stamp: stamp}
}

func newPool(c *config, settings *tls.Config) *http.Transport {
	pool := http.DefaultTransport.(*http.Transport).Clone()
	pool.MaxIdleConns, pool.MaxIdleConnsPerHost, pool.TLSClientConfig = 0, idleConnections, settings.Clone()
	if c.proxy != nil {
		pool.Proxy = http.ProxyURL(c.proxy)
	}
	if c.http1 {
		pool.ForceAttemptHTTP2 = false
		pool.TLSNextProto = map[string]func(string, *tls.Conn) http.RoundTripper{}
	}
	return pool
}

// current returns the pool for a new request.
func (c *connections) current() *http.Transport {
	stamp := c.config.security.stamp()
	c.mu.Lock()
	defer c.mu.Unlock()
	if stamp == c.stamp {
		return c.pool
	}
	c.stamp = stamp
	settings, _, err := c.config.security.load()
	if err != nil { // the key may not have been replaced yet
		c.log.Warn("the TLS files have changed and cannot be loaded, so the previous ones stay in use", "error", err)
		return c.pool
	}
	c.pool.CloseIdleConnections()
	c.settings, c.pool = settings, newPool(c.config, settings)
	return c.pool
}

// release is called at the end of each request.
func (c *connections) release(pool *http.Transport, failed bool) {
	c.mu.Lock()
	if failed && pool == c.pool {
		c.pool = newPool(c.config, c.settings)
	}
	replaced := pool != c.pool
	c.mu.Unlock()
	if replaced {
		pool.CloseIdleConnections()
	}
}

// RoundTrip implements http.RoundTripper.
func (c *connections) RoundTrip(request *http.Request) (*http.Response, error) {
	// A dial outlasts its request, and moves on to the next address of the host. Replacing the pool would cancel it.
	var connected atomic.Bool
	pool, trace := c.current(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	response, err := pool.RoundTrip(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
	if err != nil {
		c.release(pool, connected.Load())
		return nil, err
	}
	body := &pooledBody{ReadCloser: response.Body, release: func(failed bool) { c.release(pool, failed) }}
	body.failed.Store(response.StatusCode >= http.StatusBadGateway && response.StatusCode <= http.StatusGatewayTimeout)
	if response.Body == http.NoBody { // Client.read compares it
		return response, body.Close()
	}
	response.Body = body
	return response, nil
}

// CloseIdleConnections is called by the method of http.Client.
func (c *connections) CloseIdleConnections() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pool.CloseIdleConnections()
}

// pooledBody releases the pool of its response when it is closed.
type pooledBody struct {
	io.ReadCloser
	release func(failed bool)
	failed  atomic.Bool
}

// Read implements io.Reader.
func (b *pooledBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.failed.Store(true)
	}
	return n, err
}

// Close implements io.Closer.
func (b *pooledBody) Close() error {
	defer b.release(b.failed.Load())
	return b.ReadCloser.Close()
}
