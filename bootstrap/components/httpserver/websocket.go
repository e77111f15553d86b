package httpserver

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"
	"github.com/redpanda-data/benthos/v4/public/service"
)

// serveSocket takes each text of a websocket as a message. A message that fails is tried again until it has come to its end, or the
// connection is gone.
func (e *Endpoint) serveSocket(w http.ResponseWriter, request *http.Request) {
	if !e.enter() {
		comeAgain(w, sayClosing)
		return
	}
	defer e.serving.Done()
	if !e.admits(request) {
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return
	}
	e.forgetLogin(request)
	upgrader := websocket.Upgrader{}
	socket, err := upgrader.Upgrade(w, request, nil)
	if err != nil {
		return // the sender has been told
	}
	socket.SetReadLimit(e.maxSize)
	var once sync.Once
	shut := func() { once.Do(func() { _ = socket.Close() }) }
	defer shut()
	defer context.AfterFunc(e.closing, shut)() //nolint:contextcheck // the endpoint may close before the sender goes
	if e.wsWelcome != "" {
		_ = socket.WriteMessage(websocket.BinaryMessage, []byte(e.wsWelcome)) // the next read shows what is wrong
	}
	for {
		_, content, err := socket.ReadMessage()
		if err != nil {
			return
		}
		if !e.socketMayPass(request.Context(), socket) {
			continue
		}
		if !e.exchangeSocket(socket, request, content) {
			return
		}
	}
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

// exchangeSocket returns false if the endpoint closes.
func (e *Endpoint) exchangeSocket(socket *websocket.Conn, request *http.Request, content []byte) bool {
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
		part := service.NewMessage(content)
		describe(part, request)
		x := &exchange{settled: make(chan error, 1)}
		x.messages, x.answers = service.MessageBatch{part}.WithSyncResponseStore()
		select {
		case e.queue <- x:
		case <-e.closing.Done():
			return false
		}
		select {
		case failure := <-x.settled:
			if failure == nil {
				return e.writeSocket(socket, x)
			}
		case <-e.closing.Done():
			return false
		}
		select {
		case <-time.After(pause):
		case <-e.closing.Done():
			return false
		}
	}
}

func (e *Endpoint) writeSocket(socket *websocket.Conn, x *exchange) bool {
	for _, answer := range x.answers.Read() {
		for _, part := range answer {
			content, err := part.AsBytes()
			if err == nil {
				err = socket.WriteMessage(websocket.TextMessage, content)
			}
			if err != nil {
				return false
			}
		}
	}
	return true
}
