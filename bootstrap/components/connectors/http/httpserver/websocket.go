package httpserver

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// serveSocket takes each text of a websocket as a message. A message that fails is tried again until it has come to its end, or the
// connection is gone.
func (e *Endpoint) serveSocket(w http.ResponseWriter, request *http.Request) {
	if !e.enter() {
		comeAgain(w, sayClosing)
		return
	}
	defer e.serving.Done()
	v := visitOf(w)
	v.endpoint = e
	if !e.checkLogin(w, request) {
		return
	}
	e.forgetLogin(request)
	upgrader := websocket.Upgrader{}
	socket, err := upgrader.Upgrade(w, request, nil)
	if err != nil {
		return // the sender has been told
	}
	v.status, v.stage = http.StatusSwitchingProtocols, stageReplied
	v.end()
	socket.SetReadLimit(e.maxSize)
	var once sync.Once
	shut := func() { once.Do(func() { _ = socket.Close() }) }
	defer shut()
	defer context.AfterFunc(e.closing, shut)() //nolint:contextcheck // the endpoint may close before the sender goes
	if e.wsWelcome != "" {
		_ = socket.WriteMessage(websocket.BinaryMessage, []byte(e.wsWelcome)) // the next read shows what is wrong
	}
	for meta, open := e.selection.describe(request), true; open; {
		memory, err := e.host.Reserve(request.Context(), 0)
		if err != nil {
			return
		}
		content, err := e.readSocket(socket, memory) //nolint:contextcheck // the close of the endpoint closes the socket
		if open = err == nil; open && e.socketMayPass(request.Context(), socket) {
			open = e.exchangeSocket(socket, meta, content, memory)
		} else {
			memory.Release()
		}
	}
}

// readSocket returns the next message, which it reserves as it reads it. A sender waits for memory as long as it would for a worker.
func (e *Endpoint) readSocket(socket *websocket.Conn, memory component.Reservation) ([]byte, error) {
	if err := socket.SetReadDeadline(time.Time{}); err != nil { // a socket may be idle between messages
		return nil, err
	}
	_, reader, err := socket.NextReader()
	if err != nil {
		return nil, err
	}
	reader = &body{Reader: reader, setDeadline: socket.SetReadDeadline, pause: e.readTimeout}
	content, err := httpbody.Read(reader, -1, e.maxSize, func(bytes int64) error { return e.reserve(memory, bytes, e.timeout) })
	if errors.Is(err, errNoMemory) {
		notice := websocket.FormatCloseMessage(websocket.CloseTryAgainLater, sayNoMemory)
		_ = socket.WriteControl(websocket.CloseMessage, notice, time.Now().Add(closingTimeout)) // the socket is closed anyway
	}
	return content, err
}

func (e *Endpoint) socketMayPass(ctx context.Context, socket *websocket.Conn) bool {
	if e.access == nil {
		return true
	}
	pause, err := e.access(ctx)
	if err == nil && pause <= 0 {
		return true
	}
	if e.wsRateLimited != "" {
		_ = socket.WriteMessage(websocket.BinaryMessage, []byte(e.wsRateLimited)) // the next read shows what is wrong
	}
	return false
}

// exchangeSocket takes over memory. It returns false if the endpoint or the socket closes.
func (e *Endpoint) exchangeSocket(socket *websocket.Conn, meta *metadata, content []byte, memory component.Reservation) bool {
	for range wait.Attempts(e.closing, 100*time.Millisecond, 5*time.Second) {
		var replies []*component.Message
		x := &exchange{
			messages: []*component.Message{meta.message(httpbody.Part{Content: content})}, memory: memory, settled: make(chan error, 1),
			reply: func(_ context.Context, parts []*component.Message) { replies = parts },
		}
		select {
		case e.queue <- x:
			memory = nil // the node reserves a repeat
		case <-e.closing.Done():
			if memory != nil {
				memory.Release()
			}
			return false
		}
		select {
		case failure := <-x.settled:
			if failure == nil {
				return writeSocket(socket, replies)
			}
		case <-e.closing.Done():
			return false
		}
	}
	return false
}

func writeSocket(socket *websocket.Conn, parts []*component.Message) bool {
	for _, part := range parts {
		if socket.WriteMessage(websocket.TextMessage, part.Content) != nil {
			return false
		}
	}
	return true
}
