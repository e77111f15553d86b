package httpserver

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpbody"
)

// Endpoint turns requests into messages, and answers each when its message is settled. It is safe for concurrent use.
type Endpoint struct {
	endpointConfig
	log    *slog.Logger
	memory *budget.Budget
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
	identity identity
	// memory is reserved for the messages until the engine takes them over; nil without a budget.
	memory  *budget.Reservation
	settled chan error
}

func newEndpoint(c endpointConfig, memory *budget.Budget, log *slog.Logger) *Endpoint {
	e := &Endpoint{endpointConfig: c, memory: memory, log: log, queue: make(chan *exchange)}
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
		e.askForLogin(w)
		return
	}
	e.forgetLogin(request)
	if !e.mayPass(w, request) {
		return
	}
	x := &exchange{memory: e.memory.Empty(), settled: make(chan error, 1)}
	defer x.memory.Release()
	if e.read(w, request, x) { //nolint:contextcheck // a sender that goes ends its body
		e.exchange(w, request, x)
	}
}

// maxMetadata bounds the metadata of all parts of a request together, in bytes. Each part has a copy of the request's headers.
const maxMetadata = defaultMaxSize

// read makes the messages of a request: one of its content, or one of each part if it is multipart. It returns false if it has refused the
// request.
func (e *Endpoint) read(w http.ResponseWriter, request *http.Request, x *exchange) bool {
	content, err := e.readBody(w, request, x.memory)
	if err != nil {
		e.refuseBody(w, request, err)
		return false
	}
	parts, err := httpbody.Split(content, request.Header.Get("Content-Type"))
	meta := describe(request)
	meta.describeTransport(request)
	copies := meta.size() * int64(len(parts)-1)
	switch {
	case errors.Is(err, httpbody.ErrTooLarge), copies > maxMetadata:
		http.Error(w, "the multipart body has too many parts", http.StatusRequestEntityTooLarge)
		return false
	case err != nil:
		http.Error(w, "Bad request: "+err.Error(), http.StatusBadRequest)
		return false
	case copies > 0 && e.reserve(x.memory, copies, memoryWait) != nil:
		comeAgain(w, sayNoMemory)
		return false
	}
	x.identity = identify(request, parts)
	messages := make(service.MessageBatch, len(parts))
	for i, part := range parts {
		messages[i] = x.identity.attachTo(meta.message(part))
	}
	x.messages, x.answers = messages.WithSyncResponseStore()
	return true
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
