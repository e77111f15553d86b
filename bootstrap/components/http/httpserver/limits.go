package httpserver

import (
	"context"
	"net/http"
	"time"
)

const (
	// writeTimeout is how long a sender may take to read its answer, closingTimeout how long when the endpoint closes.
	writeTimeout, closingTimeout = 30 * time.Second, time.Second
	// restTimeout is how long a sender may take for the rest of a message that was refused before all of it had come.
	restTimeout = time.Second
)

// limited bounds what net/http does by itself when a handler has returned: it reads the rest of the request, and sends the rest of the
// answer. Without a limit a sender that stops in the middle of either would keep the server from shutting down.
func limited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		next.ServeHTTP(w, request)
		connection := http.NewResponseController(w)
		_ = connection.SetReadDeadline(time.Now().Add(restTimeout))
		_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout))
	})
}

// onEnd calls do when ctx ends, unless the returned function was called before. That waits for a do that has begun: it works with a
// connection that its handler must not leave meanwhile.
func onEnd(ctx context.Context, do func()) (stop func()) {
	done := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(done)
		do()
	})
	return func() {
		if !cancel() {
			<-done
		}
	}
}
