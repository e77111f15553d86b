package httpserver

import (
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

// port reports to health what becomes of the requests to one Server, and logs those that are turned away. It is safe for concurrent use.
type port struct {
	name     string
	requests *health.Requests
	log      *slog.Logger

	mu sync.Mutex // guards the following
	// Known senders have a limit of their own, so that scanners cannot crowd them out of the log.
	loggedKnown, loggedStranger time.Time
}

// watch returns a handler whose requests are recorded.
func (p *port) watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		markHandled(request)
		if request.Method == http.MethodOptions && request.RequestURI == "*" {
			return // with 200, as net/http would; but then the probe of a load balancer would look like a request that reached no handler
		}
		v := &visit{ResponseWriter: w, port: p, request: request}
		next.ServeHTTP(v, request)
		v.end()
	})
}

func (p *port) record(v *visit) {
	r, now := p.describe(v), time.Now()
	isInvalid := v.stage == stageInvalid || v.stage == stageReplied && blamesRequest(v.status) && v.status != http.StatusNotFound
	switch {
	case v.stage == stageReplied && v.status < http.StatusBadRequest:
		p.requests.Accept(r, now)
	case isInvalid && !isQuery(v.request): // a query loses no message
		if p.requests.Invalid(r, causeOf(v.status), now).LocksOut {
			v.logger().Warn("every request of a known sender is answered as invalid", attributesOf(v)...)
		}
	case isInvalid, v.stage == stageReplied:
		p.requests.Answer(r, now)
	case !isTurnedAway(v):
	case v.stage == stageLockedOut:
		p.requests.Count(r)
	case isProbe(v.request):
		p.requests.Count(r)
		p.logRefusal(v.logger(), health.Refusal{}, attributesOf(v))
	default:
		refusal := p.requests.TurnAway(r, causeOf(v.status), now)
		if v.stage != stageCredentials || refusal.LocksOut { // refusals logs the others
			p.logRefusal(v.logger(), refusal, attributesOf(v))
		}
	}
}

// isTurnedAway reports whether the request was refused, and would be refused again.
func isTurnedAway(v *visit) bool {
	switch {
	case v.stage == stageFailed:
		return false
	case v.endpoint == nil: // the router redirects a path that is not clean; other statuses are those of an output
		return v.status == http.StatusNotFound || v.status == http.StatusMovedPermanently
	}
	return blamesRequest(v.status)
}

// blamesRequest reports whether a status means that a repeat of the request will not help.
func blamesRequest(status int) bool {
	return status >= http.StatusBadRequest && status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

func isQuery(request *http.Request) bool {
	return request.Method == http.MethodGet || request.Method == http.MethodHead
}

// isProbe reports whether clients send such a request beside their messages, and expect that it may fail.
func isProbe(request *http.Request) bool {
	return request.Method == http.MethodHead || request.Method == http.MethodOptions || request.URL.Path == "/favicon.ico"
}

func (p *port) describe(v *visit) health.Request {
	r := health.Request{Port: p.name, Address: addressDigest(v.request.RemoteAddr), Sender: senderOf(v.request), IsQuery: isQuery(v.request)}
	r.Query = crc32.Update(r.Sender, crc32.IEEETable, []byte(v.request.Method+" "+firstSegment(v.request)))
	if e := v.endpoint; e != nil {
		hasCertificate := v.request.TLS != nil && len(v.request.TLS.VerifiedChains) > 0
		hasCredentials := e.hasLogin() || e.signature != nil || hasCertificate
		r.Workflow = e.problems.Workflow()
		r.Anonymous = isQuery(v.request) && !hasCredentials && v.status != http.StatusSwitchingProtocols
	}
	return r
}

func addressDigest(address string) uint32 {
	host, _, _ := net.SplitHostPort(address) // that of a TCP connection is valid
	return crc32.ChecksumIEEE([]byte(host))
}

func firstSegment(request *http.Request) string {
	first, _, _ := strings.Cut(strings.TrimLeft(request.URL.Path, "/"), "/")
	return first
}

func causeOf(status int) string { return fmt.Sprintf("status %d, %s", status, http.StatusText(status)) }

// attributesOf describes a request for the log. Of an unknown path it has only the beginning, because the rest may be a credential.
func attributesOf(v *visit) []any {
	attributes := []any{"from", v.request.RemoteAddr, "method", fmt.Sprintf("%.20s", v.request.Method), "status", v.status}
	if forwarded := v.request.Header.Get("X-Forwarded-For"); forwarded != "" {
		attributes = append(attributes, "forwarded-for", fmt.Sprintf("%.60s", forwarded))
	}
	if v.endpoint != nil {
		return append(attributes, "path", v.endpoint.path)
	}
	return append(attributes, "path-begins", fmt.Sprintf("/%.16s", firstSegment(v.request)))
}

// recordConnection records a connection that has failed before a handler got its request.
func (p *port) recordConnection(from, cause string) {
	refusal := p.requests.TurnAwayConnection(health.Request{Port: p.name, Address: addressDigest(from)}, cause, time.Now())
	p.logRefusal(p.log, refusal, []any{"from", from, "reason", cause})
}

func (p *port) logRefusal(log *slog.Logger, refusal health.Refusal, attributes []any) {
	switch {
	case refusal.LocksOut:
		log.Warn("every request of a known sender is turned away", attributes...)
	case refusal.Known && p.isDue(&p.loggedKnown):
		log.Warn("a request of a known sender is turned away", attributes...)
	case !refusal.Known && p.isDue(&p.loggedStranger):
		log.Info("a request is turned away", attributes...)
	}
}

func (p *port) isDue(logged *time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(*logged) < logRefusalsEvery {
		return false
	}
	*logged = time.Now()
	return true
}
