package connect

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"sync"
	"sync/atomic"
)

// Stamp returns a text that changes when one of these files is renewed. Empty paths are ignored.
func Stamp(paths ...string) (text string) {
	for _, path := range paths {
		if path == "" {
			continue
		}
		if info, err := os.Stat(path); err == nil {
			text += fmt.Sprintln(info.Size(), info.ModTime())
		}
	}
	return text
}

// Transport is an http.RoundTripper that replaces its pool of connections when a certificate has been renewed, and when a connection has
// failed or leads to a server that is unavailable: net/http would keep a dead HTTP/2 connection for minutes, and never resolve the name
// again. Requests in progress continue in the old pool. It is safe for concurrent use.
type Transport struct {
	Dialer Dialer
	// Files are the certificates and keys.
	Files []string
	// NewPool returns a pool, whose DialContext is then set. renewed is set for the first, and if Files have changed. Calls are not concurrent.
	NewPool func(renewed bool) *http.Transport

	mu sync.Mutex // guards the rest
	// pool is nil before the first request. stamp is that of its Files.
	pool  *http.Transport
	stamp string
}

// UnconnectedError is the timeout of a request that has got no connection.
type UnconnectedError struct{ error }

// Unwrap returns the cause.
func (e UnconnectedError) Unwrap() error { return e.error }

// current returns the pool for a new request.
func (t *Transport) current() *http.Transport {
	stamp := Stamp(t.Files...)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pool == nil || stamp != t.stamp {
		t.stamp = stamp
		t.replaceLocked(true)
	}
	return t.pool
}

func (t *Transport) replaceLocked(renewed bool) {
	if t.pool != nil {
		t.pool.CloseIdleConnections()
	}
	t.pool = t.NewPool(renewed)
	t.pool.DialContext = t.Dialer.DialContext
}

// release is called at the end of each request.
func (t *Transport) release(pool *http.Transport, failed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if pool != t.pool {
		pool.CloseIdleConnections()
	} else if failed {
		t.replaceLocked(false)
	}
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	var connected atomic.Bool
	pool, trace := t.current(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	response, err := pool.RoundTrip(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
	if err != nil {
		// A dial outlasts its request, and moves on to the next address of the host. Replacing the pool would cancel it.
		if t.release(pool, connected.Load()); !connected.Load() && os.IsTimeout(err) {
			err = UnconnectedError{err}
		}
		return nil, err
	}
	ReportReuse(request.Context())
	body := &pooledBody{ReadCloser: response.Body, release: func(failed bool) { t.release(pool, failed) }}
	body.failed.Store(response.StatusCode >= http.StatusBadGateway && response.StatusCode <= http.StatusGatewayTimeout)
	if response.Body == http.NoBody { // callers compare it
		return response, body.Close()
	}
	response.Body = body
	return response, nil
}

// CloseIdleConnections is called by the method of http.Client.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pool != nil {
		t.pool.CloseIdleConnections()
	}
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
