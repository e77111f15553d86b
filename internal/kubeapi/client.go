// Package kubeapi asks the API server of Kubernetes: JSON requests for single objects, and watches. That is all that this project needs of it,
// so that it does without client-go: client-go/rest with one API group and its reader of kubeconfig files takes 31 s of processor time to compile,
// client-go/transport alone 6 s, and all that the other plugins need 79 s (measured on two cores, with an empty cache).
//
// Unlike client-go it uses HTTP/1.1: a request that gets no answer ends its connection, and the next one takes another. Over HTTP/2 all requests
// share one connection, and a silent cut of it costs a lease before it is noticed.
package kubeapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/internal/wait"
)

// Client asks an API server. It is safe for concurrent use.
type Client struct {
	access Access
	// sent and received count requests, and answers and events.
	sent, received atomic.Uint64

	mu sync.Mutex // guards the fields below
	// transport was made with the certificates in identity. Another one takes its place when they change.
	transport *http.Transport
	identity  identity
	// renewed is the last valid content of the kubeconfig file, and stamp identifies that.
	renewed Access
	stamp   string
}

// NewClient returns a client, which does not connect before it is asked something.
func NewClient(access Access) *Client { return &Client{access: access, renewed: access} }

// Refusal is an error response of the server.
type Refusal struct {
	// Code is that of HTTP, Status the code with its name.
	Code   int
	Status string
	// Message is the server's reason. For a missing right it names the user, the verb, the resource and the namespace.
	Message string
	// After is how long the server asks the client to wait before a retry.
	After time.Duration
}

func (r *Refusal) Error() string { return r.Status + ": " + r.Message }

// Refused returns the HTTP status of a Refusal, or 0 for any other error.
func Refused(err error) int {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		return refusal.Code
	}
	return 0
}

// Do sends a request, with a body if it is not nil, and reads the answer. A PATCH is a merge patch. A throttled request is retried after
// the delay that the server specifies, if ctx lasts that long.
func (c *Client) Do(ctx context.Context, method, path string, body, answer any) error {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	for {
		err := c.request(ctx, method, path, text, func(from io.Reader) error {
			all, err := io.ReadAll(from) // A connection whose answer was read to its end serves the next request, too.
			return cmp.Or(err, json.Unmarshal(all, answer))
		})
		refusal, refused := errors.AsType[*Refusal](err)
		if !refused || refusal.Code != http.StatusTooManyRequests || !pause(ctx, refusal.After) {
			return err
		}
	}
}

// pause waits before a retry, unless ctx would expire first.
func pause(ctx context.Context, d time.Duration) bool {
	if end, ends := ctx.Deadline(); d == 0 || ends && time.Until(end) < d {
		return false
	}
	return wait.Sleep(ctx, d)
}

// Event is a change of an object that is watched.
type Event struct {
	// Type is ADDED, MODIFIED or DELETED.
	Type   string
	Object json.RawMessage
}

// Watch reports changes until the server ends the watch, which is an error, or seen returns one. The path has the query watch=true.
func (c *Client) Watch(ctx context.Context, path string, seen func(Event) error) error {
	return c.request(ctx, http.MethodGet, path, nil, func(from io.Reader) error {
		for decoder := json.NewDecoder(from); ; c.received.Add(1) {
			var e Event
			if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
				return errors.New("the server has ended the watch")
			} else if err != nil {
				return err
			}
			if e.Type == "ERROR" { // as when the changes from before are no longer known
				var status struct {
					Code    int
					Message string
				}
				if err := json.Unmarshal(e.Object, &status); err != nil {
					return err
				}
				return refusal(status.Code, status.Message, 0)
			}
			if err := seen(e); err != nil {
				return err
			}
		}
	})
}

// request sends a request, and passes the body of a successful response to the reader function.
func (c *Client) request(ctx context.Context, method, path string, body []byte, read func(io.Reader) error) error {
	transport, token, err := c.connection()
	if err != nil {
		return err
	}
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.access.Server, "/")+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Accept", "application/json")
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	c.sent.Add(1)
	response, err := transport.RoundTrip(request) // Not by http.Client: a redirection would carry the token elsewhere.
	if err != nil {
		if connected.Load() { // otherwise this would cancel the dial, which moves on to the next address
			transport.CloseIdleConnections() // they lead to the same server, and each would cost another timeout
		}
		return err
	}
	defer func() { _ = response.Body.Close() }()
	c.received.Add(1)
	if response.StatusCode/100 == 2 {
		return read(response.Body)
	}
	var reason struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&reason) // The status says enough.
	seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
	return refusal(response.StatusCode, reason.Message, time.Duration(seconds)*time.Second)
}

func refusal(code int, message string, after time.Duration) *Refusal {
	if code == http.StatusUnauthorized { // for which the server gives no reason
		message = "the server rejects the token or the certificate"
	}
	return &Refusal{
		Code: code, Status: strings.TrimSpace(fmt.Sprint(code, " ", http.StatusText(code))), Message: cmp.Or(message, "no reason was given"), After: max(after, 0),
	}
}

// connectTime is how long it may take to reach the server.
const connectTime = 5 * time.Second

// credentials follows a kubeconfig file that has the credentials in it, as long as it is valid and names the same server.
func (c *Client) credentials() Access {
	stamp := connect.Stamp(c.access.kubeconfig)
	c.mu.Lock()
	defer c.mu.Unlock()
	if stamp != c.stamp {
		if access, err := FromKubeconfig(c.access.kubeconfig); err == nil && access.Server == c.access.Server {
			c.renewed, c.stamp = access, stamp
		}
	}
	return c.renewed
}

// connection returns the HTTP transport and the token for a request, from the current content of the credential files.
func (c *Client) connection() (*http.Transport, string, error) {
	now, err := c.credentials().identity()
	if err != nil {
		return nil, "", err
	}
	token := now.token
	now.token = ""
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport != nil && c.identity == now {
		return c.transport, token, nil
	}
	settings := &tls.Config{ServerName: c.access.ServerName, MinVersion: tls.VersionTLS12}
	if now.authority != "" {
		pool, err := certs.ParsePool(cmp.Or(c.access.Authority.File, "certificate-authority-data"), []byte(now.authority))
		if err != nil {
			return nil, "", err
		}
		settings.RootCAs = pool
	}
	if now.certificate != "" {
		pair, err := tls.X509KeyPair([]byte(now.certificate), []byte(now.key))
		if err != nil {
			return nil, "", fmt.Errorf("%s: %w", cmp.Or(c.access.Certificate.File, "client-certificate-data"), err)
		}
		settings.Certificates = []tls.Certificate{pair}
	}
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
	c.identity, c.transport = now, &http.Transport{
		// A transport with a custom TLS configuration uses HTTP/1.1.
		TLSClientConfig: settings, TLSHandshakeTimeout: connectTime, DialContext: connect.Dialer{Timeout: connectTime}.DialContext,
		Proxy: http.ProxyURL(c.access.Proxy), MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute,
	}
	return c.transport, token, nil
}

// Where is the server's address, for people.
func (c *Client) Where() string { return redact.URL(c.access.Server) }

// Traffic counts the requests that were sent, and the answers and events that came.
func (c *Client) Traffic() (sent, received uint64) { return c.sent.Load(), c.received.Load() }

// Close ends the connections that are not in use.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
}
