// Package httpclient sends messages over HTTP: the producer "http", which is also called "http_client", and the service "http".
//
// A message counts as delivered when the receiver answers 2xx, and not before. All requests for it carry the same Idempotency-Key,
// and every one after the first carries Possible-Duplicate: true, so that a receiver can tell a repeat from a new message.
package httpclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Client sends requests made from messages. It is safe for concurrent use.
type Client struct {
	config
	http   *http.Client
	tokens *tokens // nil without OAuth 2
	files  fs.FS
	log    *slog.Logger
	// access waits until the rate limit lets a request pass; nil without one.
	access func(ctx context.Context) error
	// redirectIsAnswer: a 3xx is an answer like any other, as the service has it that does not follow redirects.
	redirectIsAnswer bool
	// wantsBody: the answer is used, so an answer that breaks off is a failure.
	wantsBody bool
}

const (
	// maxAnswer is how long an answer may be, in bytes: the mirror takes no larger message.
	maxAnswer = 64 << 20
	// idleConnections is how many connections to a receiver stay open for the next messages.
	idleConnections = 64
	maxRedirects    = 10
)

func newClient(c config, files fs.FS, log *slog.Logger) *Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost = 0, idleConnections
	if c.tls != nil {
		transport.TLSClientConfig = c.tls
	}
	if c.proxy != nil {
		transport.Proxy = http.ProxyURL(c.proxy)
	}
	if c.http1 {
		transport.ForceAttemptHTTP2 = false
		transport.TLSNextProto = map[string]func(string, *tls.Conn) http.RoundTripper{}
	}
	client := &Client{config: c, files: files, log: log, http: &http.Client{Transport: transport}}
	client.http.CheckRedirect = client.checkRedirect
	client.tokens = c.oauth2.tokens(&http.Client{Transport: transport, Timeout: c.timeout})
	return client
}

// checkRedirect follows a redirect only if the same request goes there. For 301, 302 and 303 net/http turns a POST into a GET without a
// body, so that a server that answers 200 to it has not got the message.
func (c *Client) checkRedirect(request *http.Request, before []*http.Request) error {
	if !c.followRedirects || request.Method != before[0].Method {
		return http.ErrUseLastResponse
	}
	if len(before) >= maxRedirects {
		return fmt.Errorf("%d redirects in a row", maxRedirects)
	}
	request.Header.Del("Referer") // it would have the query of the URL, which may have a secret in it
	return nil
}

// close ends idle connections.
func (c *Client) close() { c.http.CloseIdleConnections() }

// answer is what a receiver has answered.
type answer struct {
	status int
	header http.Header
	body   []byte
}

// statusError is an answer that is no success.
type statusError struct {
	status int
	text   string
	// after is when the receiver wants to be asked again, 0 if it does not say.
	after time.Duration
}

// Error gives the status and the beginning of the answer.
func (e *statusError) Error() string { return e.text }

// delivery is what is known of a message whose requests are sent.
type delivery struct {
	// key is the Idempotency-Key; repeated says that the message may have been sent before.
	key      string
	repeated bool
	// leave ends when the next master may send the message as well, so that it need not wait here for its next attempt.
	leave context.Context //nolint:containedctx // it lives as long as one call
}

// send sends a message until the receiver has it, or repeating is over.
func (c *Client) send(ctx context.Context, messages service.MessageBatch, d delivery) (*answer, error) {
	pauses := backoff.NewExponentialBackOff()
	pauses.InitialInterval, pauses.MaxInterval, pauses.Multiplier, pauses.RandomizationFactor = c.retryPeriod, c.maxPause, 2, 0
	for attempt := 0; ; attempt++ {
		if c.access != nil {
			if err := c.access(ctx); err != nil {
				return nil, err
			}
		}
		got, err := c.once(ctx, messages, d)
		if err == nil || adapter.IsContent(err) {
			return got, err
		}
		if attempt >= c.retries || ctx.Err() != nil {
			return nil, &message.ExternalError{Err: err}
		}
		d.repeated = true
		pause := pauses.NextBackOff()
		if refused, is := errors.AsType[*statusError](err); is {
			pause = min(max(pause, refused.after), c.maxPause)
		}
		adapter.TriesAgain(ctx, err, pause)
		c.log.Debug("the request failed, trying again", "error", err, "pause", pause)
		if stopped := wait(ctx, d.leave, pause); stopped != nil {
			return nil, fmt.Errorf("%w, after: %w", stopped, err)
		}
	}
}

func wait(ctx, leave context.Context, pause time.Duration) error {
	var left <-chan struct{}
	if leave != nil {
		left = leave.Done()
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-left:
		return adapter.ErrNotSent
	case <-ctx.Done():
		return ctx.Err()
	}
}

// once sends one request.
func (c *Client) once(ctx context.Context, messages service.MessageBatch, d delivery) (*answer, error) {
	if c.timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		ctx = limited
	}
	request, body, err := c.request(ctx, messages, d)
	if err != nil {
		return nil, err
	}
	place := request.Method + " " + plainURL(request.URL)
	if c.dumpLevel != "" {
		c.dump(ctx, "request", place, request.Header, body)
	}
	response, err := c.http.Do(request)
	if err != nil {
		if inner, is := errors.AsType[*url.Error](err); is {
			err = inner.Err // the text around it has the URL with its query
		}
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("no answer within %s (timeout): %w", c.timeout, err)
		}
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	if c.dumpLevel != "" {
		c.dump(ctx, response.Status, place, response.Header, content)
	}
	if err := c.judge(response, content); err != nil {
		if c.tokens != nil && response.StatusCode == http.StatusUnauthorized {
			c.tokens.refused(request)
		}
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	if c.wantsBody && err != nil {
		return nil, fmt.Errorf("%s: the answer breaks off: %w", place, err)
	}
	if c.wantsBody && len(content) > maxAnswer {
		return nil, fmt.Errorf("%s: %w", place, &adapter.ContentError{Err: fmt.Errorf("the answer is longer than %d MiB", maxAnswer>>20)})
	}
	return &answer{status: response.StatusCode, header: response.Header, body: content}, nil
}

// plainURL is a URL as messages show it: without login, query and fragment, which may be secret.
func plainURL(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// contentStatuses say that the receiver will never take this content.
var contentStatuses = []int{
	http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity,
}

// judge returns why an answer does not mean that the receiver has the message; nil if it does.
func (c *Client) judge(response *http.Response, content []byte) error {
	status := response.StatusCode
	dropped, waits := slices.Contains(c.dropOn, status), slices.Contains(c.backoffOn, status)
	success := status >= 200 && status <= 299 || slices.Contains(c.successfulOn, status) ||
		c.redirectIsAnswer && status >= 300 && status <= 399
	if success && !dropped && !waits {
		return nil
	}
	text := "the receiver answers " + response.Status
	if location, err := response.Location(); err == nil && status >= 300 && status <= 399 {
		text += ": it has moved to " + plainURL(location) + ", and a redirect of this kind does not take the message there; put the new address into url"
	} else if len(content) > 0 {
		text += ": " + beginning(content)
	}
	refused := &statusError{status: status, text: text, after: retryAfter(response.Header.Get("Retry-After"), time.Now())}
	if dropped || !waits && slices.Contains(contentStatuses, status) {
		return &adapter.ContentError{Err: refused}
	}
	return refused
}

// beginning is what an error shows of an answer.
func beginning(content []byte) string {
	const most = 300
	if len(content) > most {
		return fmt.Sprintf("%.*q ...", most, content[:most])
	}
	return fmt.Sprintf("%q", content)
}

// retryAfter reads the header of that name: seconds, or a date.
func retryAfter(value string, now time.Time) time.Duration {
	if seconds, err := time.ParseDuration(value + "s"); err == nil {
		return max(seconds, 0)
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(at.Sub(now), 0)
	}
	return 0
}

// dumpLevels are Benthos's levels as those of the log.
var dumpLevels = map[string]slog.Level{
	"TRACE": adapter.LevelTrace, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError,
}

// dump writes a request or an answer into the log, without its credentials.
func (c *Client) dump(ctx context.Context, what, place string, header http.Header, content []byte) {
	shown := header.Clone()
	for _, secret := range []string{"Authorization", "Proxy-Authorization", "Cookie", "Set-Cookie"} {
		shown.Del(secret)
	}
	c.log.Log(ctx, dumpLevels[c.dumpLevel], "HTTP "+what, "url", place, "headers", shown, "content", string(content))
}
