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

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Endpoint turns requests into messages, and answers each when its message is settled. It is safe for concurrent use.
type Endpoint struct {
	endpointConfig
	log   *slog.Logger
	host  component.Host
	queue chan *exchange
	// closing is cancelled when the endpoint closes. Requests that no worker has taken are then refused.
	closing context.Context // it is the life of the endpoint
	close   context.CancelFunc

	// entering is locked while a request is added to serving, and while the endpoint begins to close: none is added afterwards.
	entering sync.Mutex
	serving  sync.WaitGroup

	// logins and signatures follow the requests that these checks refuse.
	logins, signatures *refusals
}

// exchange is a request whose message waits for a worker, or for its end.
type exchange struct {
	messages []*component.Message
	identity identity
	// login is component.Delivery.Login.
	login string
	// memory is reserved for the messages, and belongs to the node once a worker has them. It may be nil.
	memory component.Reservation
	// reply and respond are those of the Delivery. What they store may be read after the exchange is settled.
	reply    func(ctx context.Context, parts []*component.Message)
	respond  func(context.Context, component.Response)
	response *response
	settled  chan error
}

func newEndpoint(c endpointConfig, host component.Host, log *slog.Logger) *Endpoint {
	e := &Endpoint{endpointConfig: c, host: host, log: log, queue: make(chan *exchange)}
	e.logins, e.signatures = newRefusals(&c, log)
	e.closing, e.close = context.WithCancel(context.Background())
	return e
}

// receive waits for the next request.
func (e *Endpoint) receive(ctx context.Context) (*exchange, error) {
	select {
	case x := <-e.queue:
		return x, nil
	case <-e.closing.Done():
		return nil, ErrNotOpen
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
	visitOf(w).endpoint = e
	if !slices.Contains(e.verbs, request.Method) {
		e.listMethods(w, request)
		return
	}
	if !e.checkLogin(w, request) {
		return
	}
	login := e.loginOf(request)
	e.forgetLogin(request)
	memory, err := e.host.Reserve(request.Context(), 0)
	if err != nil {
		comeAgain(w, sayNoMemory)
		return
	}
	x := &exchange{login: login, memory: memory, settled: make(chan error, 1)}
	x.reply = func(ctx context.Context, parts []*component.Message) { x.response = e.render(ctx, parts) }
	x.respond = func(_ context.Context, made component.Response) { x.response = responseOf(made) }
	if !e.read(w, request, x) || !e.offer(w, request, x) { //nolint:contextcheck // a sender that goes ends its body
		memory.Release()
	}
}

// listMethods answers a request with a method that the endpoint does not take.
func (e *Endpoint) listMethods(w http.ResponseWriter, request *http.Request) {
	allowed := allowedMethods(request, e.verbs)
	if e.answersOptions && !slices.Contains(allowed, http.MethodOptions) {
		allowed = append(slices.Clone(allowed), http.MethodOptions)
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	if !e.answersOptions || request.Method != http.MethodOptions {
		http.Error(w, "Incorrect method", http.StatusMethodNotAllowed)
	}
}

// maxMetadata bounds the metadata of all parts of a request together, in bytes. Each part has a copy of the request's headers.
const maxMetadata = defaultMaxSize

const sayTooManyParts = "the multipart body has too many parts"

// read makes the messages of a request: one of its content, or one of each part if it is multipart. It returns false if it has refused the
// request.
func (e *Endpoint) read(w http.ResponseWriter, request *http.Request, x *exchange) bool {
	readContent := e.readUnsigned
	if e.signature != nil {
		readContent = e.readSigned
	}
	content, accepted := readContent(w, request, x.memory)
	if !accepted {
		return false
	}
	parts, accepted := e.split(w, request, content)
	if !accepted {
		return false
	}
	x.identity = identify(request, e.idHeader(), parts) // before the conversion, on which a digest must not depend
	encodings, accepted := e.convert(w, request, parts, x.memory)
	if !accepted {
		return false
	}
	meta := e.selection.describe(request)
	meta.describeTransport(request)
	if e.selection.raw {
		meta.describeRaw(request)
	}
	switch copies := meta.size() * int64(len(parts)-1); {
	case copies > maxMetadata:
		http.Error(w, sayTooManyParts, http.StatusRequestEntityTooLarge)
		return false
	case copies > 0 && e.reserve(x.memory, copies, memoryWait) != nil:
		comeAgain(w, sayNoMemory)
		return false
	}
	for i, part := range parts {
		x.messages = append(x.messages, withCharset(meta.message(part), encodings[i]))
	}
	return true
}

// readUnsigned returns the content of a request, unless it has refused the request.
func (e *Endpoint) readUnsigned(w http.ResponseWriter, request *http.Request, memory component.Reservation) (content []byte, accepted bool) {
	if !e.mayPass(w, request) {
		return nil, false
	}
	content, err := e.readBody(w, request, memory)
	if err != nil {
		e.refuseBody(w, request, err)
	}
	return content, err == nil
}

// split returns the parts of a request's content, unless it has refused the request.
func (e *Endpoint) split(w http.ResponseWriter, request *http.Request, content []byte) (parts []httpbody.Part, accepted bool) {
	if !e.splitsParts {
		return []httpbody.Part{{Content: content}}, true
	}
	parts, err := httpbody.Split(content, request.Header.Get("Content-Type"))
	switch {
	case errors.Is(err, httpbody.ErrTooLarge):
		http.Error(w, sayTooManyParts, http.StatusRequestEntityTooLarge)
	case err != nil:
		http.Error(w, "Bad request: "+err.Error(), http.StatusBadRequest)
	}
	return parts, err == nil
}

// offer gives a message to a worker, and waits for its end. It returns false if no worker has taken it.
func (e *Endpoint) offer(w http.ResponseWriter, request *http.Request, x *exchange) (taken bool) {
	timeout := time.NewTimer(e.timeout)
	defer timeout.Stop()
	select {
	case e.queue <- x:
		e.await(w, request, x, timeout)
		return true
	case <-timeout.C:
		comeAgain(w, sayBusy)
	case <-e.closing.Done():
		comeAgain(w, sayClosing)
	case <-request.Context().Done(): // the sender has disconnected
	}
	return false
}

func (e *Endpoint) await(w http.ResponseWriter, request *http.Request, x *exchange, timeout *time.Timer) {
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
		e.log.Warn("the rate limit cannot be asked", "error", err)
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
