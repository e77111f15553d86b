package httpserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/plugins/component"
)

// memoryWait is how long a request waits for room in the memory budget before it is turned away.
const memoryWait = 2 * time.Second

var errNoMemory = errors.New("the memory budget is used up")

// reserve adds to the reservation of a message. It waits for room at most for wait, and not beyond the close of the endpoint.
func (e *Endpoint) reserve(memory component.Reservation, bytes int64, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(e.closing, min(wait, e.timeout))
	defer cancel()
	if memory.Grow(ctx, bytes) != nil {
		return errNoMemory
	}
	return nil
}

// readBody returns the content of a request, which it reserves before it reads it. It ends early when the endpoint closes.
func (e *Endpoint) readBody(w http.ResponseWriter, request *http.Request, memory component.Reservation) (content []byte, err error) {
	connection := http.NewResponseController(w)
	raw := &body{Reader: request.Body, setDeadline: connection.SetReadDeadline, pause: e.readTimeout}
	reader, length := io.Reader(raw), request.ContentLength
	if length == 0 {
		return nil, e.closing.Err()
	}
	if e.unpack && (!e.gzipOnly || httpbody.IsGzip(request.Header)) {
		if reader, length, err = httpbody.Decode(raw, length, request.Header, e.maxSize); err != nil {
			return nil, err
		}
	}
	defer onEnd(e.closing, raw.end)()
	content, err = httpbody.Read(reader, length, e.maxSize, func(bytes int64) error { return e.reserve(memory, bytes, memoryWait) })
	if e.closing.Err() != nil {
		return nil, e.closing.Err()
	}
	// Clear the deadline for the next request on this connection.
	if unlimited := connection.SetReadDeadline(time.Time{}); err == nil && !errors.Is(unlimited, http.ErrNotSupported) {
		err = unlimited
	}
	return content, err
}

// refuseBody answers a request whose body is not taken. Nothing more is read of it, so its connection ends.
func (e *Endpoint) refuseBody(w http.ResponseWriter, request *http.Request, err error) {
	w.Header().Set("Connection", "close")
	switch {
	case errors.Is(err, httpbody.ErrTooLarge):
		http.Error(w, fmt.Sprintf("the message is longer than %d bytes (max_size)", e.maxSize), http.StatusRequestEntityTooLarge)
	case e.closing.Err() != nil:
		comeAgain(w, sayClosing)
	case errors.Is(err, errNoMemory):
		comeAgain(w, sayNoMemory)
	case errors.Is(err, httpbody.ErrUnsupportedCoding):
		w.Header().Set("Accept-Encoding", httpbody.Supported)
		http.Error(w, err.Error(), http.StatusUnsupportedMediaType)
	case errors.Is(err, httpbody.ErrCorrupt):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, os.ErrDeadlineExceeded):
		http.Error(w, sayBroken+fmt.Sprintf(", because no more of it came for %s (read_timeout)", e.readTimeout), http.StatusRequestTimeout)
	default:
		e.log.Warn("a request did not arrive whole", "path", e.path, "from", request.RemoteAddr, "error", err)
		http.Error(w, sayBroken, http.StatusBadRequest)
	}
}

// body reads from a sender, with a limit for its pauses.
type body struct {
	io.Reader
	setDeadline func(time.Time) error
	pause       time.Duration

	mu    sync.Mutex
	ended bool // guarded by mu; nothing more is read
}

// Read renews the read deadline for each call.
func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	if b.ended {
		b.mu.Unlock()
		return 0, os.ErrDeadlineExceeded
	}
	if b.pause > 0 {
		_ = b.setDeadline(time.Now().Add(b.pause)) // a test's recorder has none
	}
	b.mu.Unlock()
	return b.Reader.Read(p)
}

// end makes a blocked read return at once.
func (b *body) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	_ = b.setDeadline(time.Unix(1, 0))
}
