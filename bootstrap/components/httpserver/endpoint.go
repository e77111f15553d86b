package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
)

// Endpoint turns requests into messages, and answers each when its message is settled. It is safe for concurrent use.
type Endpoint struct {
	endpointConfig
	log *slog.Logger
	// access asks the rate limit, and returns how long to wait; nil without one.
	access func(ctx context.Context) (time.Duration, error)
	queue  chan *exchange
	// closing ends when the endpoint closes: what is not with a worker is turned away then.
	closing context.Context //nolint:containedctx // it is the life of the endpoint
	close   context.CancelFunc

	// entering is locked while a request is added to serving, and while the endpoint begins to close: none is added afterwards.
	entering sync.Mutex
	serving  sync.WaitGroup
}

// exchange is a request whose message waits for a worker, or for its end.
type exchange struct {
	messages service.MessageBatch
	answers  *service.SyncResponseStore
	// key is the sender's name for the message, "" without.
	key     string
	settled chan error
}

func newEndpoint(c endpointConfig, log *slog.Logger) *Endpoint {
	e := &Endpoint{endpointConfig: c, log: log, queue: make(chan *exchange)}
	e.closing, e.close = context.WithCancel(context.Background())
	return e
}

// receive waits for the next request.
func (e *Endpoint) receive(ctx context.Context) (*exchange, error) {
	select {
	case x := <-e.queue:
		return x, nil
	case <-e.closing.Done():
		return nil, errNotOpen
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// settle ends an exchange; it never waits.
func (x *exchange) settle(failure error) {
	select {
	case x.settled <- failure:
	default: // settled before
	}
}

// end turns away all senders that wait for a worker or have not sent everything, and waits until all answers are written or ctx ends.
func (e *Endpoint) end(ctx context.Context) {
	e.entering.Lock()
	e.close()
	e.entering.Unlock()
	written := make(chan struct{})
	go func() {
		e.serving.Wait()
		close(written)
	}()
	select {
	case <-written:
	case <-ctx.Done():
	}
}

// enter counts a request that is to be answered. It returns false if the endpoint closes.
func (e *Endpoint) enter() bool {
	e.entering.Lock()
	defer e.entering.Unlock()
	if e.closing.Err() != nil {
		return false
	}
	e.serving.Add(1)
	return true
}

// What senders are told. Each answer says whether the message may have had an effect.
const (
	sayClosing = "this workflow is closing here: nothing was done with the message; send it again"
	sayBusy    = "no worker was free in time: nothing was done with the message; send it again"
	sayUnknown = "the message is in work, and its end is not known yet: it may still come to its end; if you send it again, then under the same id"
	sayBroken  = "the message did not arrive whole: nothing was done with it"
)

// ServeHTTP takes a message.
func (e *Endpoint) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if !e.enter() {
		comeAgain(w, sayClosing)
		return
	}
	defer e.serving.Done()
	if !slices.Contains(e.verbs, request.Method) {
		w.Header().Set("Allow", strings.Join(e.verbs, ", "))
		http.Error(w, "Incorrect method", http.StatusMethodNotAllowed)
		return
	}
	if !e.admits(request) {
		w.Header().Set("WWW-Authenticate", `Basic realm="understudy"`)
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return
	}
	e.forgetLogin(request)
	if !e.mayPass(w, request) {
		return
	}
	content, err := readBody(e.closing, w, request, e.maxSize, e.readTimeout) //nolint:contextcheck // a sender that goes ends its body
	if err == nil && e.unpack && strings.EqualFold(request.Header.Get("Content-Encoding"), "gzip") {
		content, err = unpacked(request.Header, content, e.maxSize)
	}
	if err != nil {
		e.refuseBody(w, request, err)
		return
	}
	messages, err := parse(request, content)
	if err != nil {
		e.log.Warn("a request cannot be read", "path", e.path, "error", err)
		http.Error(w, "Bad request: "+err.Error(), http.StatusBadRequest)
		return
	}
	x := &exchange{key: request.Header.Get("Idempotency-Key"), settled: make(chan error, 1)}
	x.messages, x.answers = messages.WithSyncResponseStore()
	e.exchange(w, request, x)
}

// exchange gives a message to a worker, and waits for its end.
func (e *Endpoint) exchange(w http.ResponseWriter, request *http.Request, x *exchange) {
	timeout := time.NewTimer(e.timeout)
	defer timeout.Stop()
	select {
	case e.queue <- x:
	case <-timeout.C:
		comeAgain(w, sayBusy)
		return
	case <-e.closing.Done():
		comeAgain(w, sayClosing)
		return
	case <-request.Context().Done():
		return // nobody is there any more
	}
	select {
	case failure := <-x.settled:
		e.answer(w, request, x, failure)
	case <-timeout.C:
		http.Error(w, sayUnknown, http.StatusGatewayTimeout)
	case <-request.Context().Done():
	case <-e.closing.Done(): // every message that a worker had is settled by now
		select {
		case failure := <-x.settled:
			e.answer(w, request, x, failure)
		default:
			comeAgain(w, sayUnknown)
		}
	}
}

func comeAgain(w http.ResponseWriter, why string) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, why, http.StatusServiceUnavailable)
}

// mayPass asks the rate limit.
func (e *Endpoint) mayPass(w http.ResponseWriter, request *http.Request) bool {
	if e.access == nil {
		return true
	}
	pause, err := e.access(request.Context())
	if err != nil {
		e.log.Warn("the rate limit cannot be asked", "rate_limit", e.rateLimit, "error", err)
		http.Error(w, "Server error", http.StatusBadGateway)
		return false
	}
	if pause > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(pause.Seconds()))))
		http.Error(w, "Too Many Requests", http.StatusTooManyRequests)
		return false
	}
	return true
}

// refuseBody answers a request that has not arrived whole. Nothing more is read of it, so its connection ends.
func (e *Endpoint) refuseBody(w http.ResponseWriter, request *http.Request, err error) {
	w.Header().Set("Connection", "close")
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		http.Error(w, fmt.Sprintf("the message is longer than %d bytes (max_size)", e.maxSize), http.StatusRequestEntityTooLarge)
	case e.closing.Err() != nil:
		comeAgain(w, sayClosing)
	case errors.Is(err, os.ErrDeadlineExceeded):
		http.Error(w, sayBroken+fmt.Sprintf(", because no more of it came for %s (read_timeout)", e.readTimeout), http.StatusRequestTimeout)
	default:
		e.log.Warn("a request did not arrive whole", "path", e.path, "from", request.RemoteAddr, "error", err)
		http.Error(w, sayBroken, http.StatusBadRequest)
	}
}

// failureStatus is what a sender is told of a failure: 422 if the same message would fail again.
func failureStatus(failure error) int {
	switch {
	case adapter.IsContent(failure):
		return http.StatusUnprocessableEntity
	case errors.Is(failure, errNotOpen), errors.Is(failure, adapter.ErrNotTaken):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadGateway
}
