package httpserver

import (
	"bufio"
	"log/slog"
	"net"
	"net/http"
)

// visit is the http.ResponseWriter of a request to a Server. It collects what the port has to record about the request.
type visit struct {
	http.ResponseWriter
	port    *port
	request *http.Request
	// status is 0 until the response has begun.
	status int
	// endpoint is nil unless the path is that of a consumer.
	endpoint *Endpoint
	stage    stage
	recorded bool
}

// stage is how far a request has come. It determines what the status means.
type stage uint8

const (
	// stageOutside: the workflow has not got the request, so a status below 500 turns it away.
	stageOutside stage = iota
	// stageCredentials: its login or signature is refused, and stageLockedOut: refusals also follows its sender.
	stageCredentials
	stageLockedOut
	// stageReplied: the status is the workflow's.
	stageReplied
	// stageInvalid: the workflow has refused its content, and the sender gets the reason. stageFailed: it has failed in another way.
	stageInvalid
	stageFailed
)

// visitOf returns the visit of a request. Without a Server, it returns one that nothing records.
func visitOf(w http.ResponseWriter) *visit {
	if v, is := w.(*visit); is {
		return v
	}
	return &visit{recorded: true}
}

// end gives the request to the port, once.
func (v *visit) end() {
	if !v.recorded {
		v.recorded = true
		v.port.record(v)
	}
}

// logger returns the log of the endpoint, or else that of the port.
func (v *visit) logger() *slog.Logger {
	if v.endpoint != nil {
		return v.endpoint.log
	}
	return v.port.log
}

// WriteHeader implements http.ResponseWriter.
func (v *visit) WriteHeader(status int) {
	if v.status == 0 {
		v.status = status
	}
	v.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (v *visit) Unwrap() http.ResponseWriter { return v.ResponseWriter }

// Flush implements http.Flusher, which the streaming outputs of Benthos require.
func (v *visit) Flush() {
	_ = http.NewResponseController(v.ResponseWriter).Flush() // the next write reports the failure
}

// Hijack implements http.Hijacker, which WebSockets require.
func (v *visit) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(v.ResponseWriter).Hijack()
}
