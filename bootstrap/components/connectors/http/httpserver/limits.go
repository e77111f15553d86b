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

// limited sets deadlines for what net/http does after a handler has returned: reading the rest of the request, and sending the rest of the
// response. Otherwise a stalled sender would block the server's shutdown.
func limited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		next.ServeHTTP(w, request)
		connection := http.NewResponseController(w)
		_ = connection.SetReadDeadline(time.Now().Add(restTimeout))
		_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout))
	})
}

// onEnd calls do when ctx ends, unless the returned function was called first. That function waits for a running do, because do uses a
// connection that is valid only until its handler returns.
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
