package httpserver

import (
	"errors"
	"net/http"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/signature"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
)

// logUnsignedEvery is how often a refused signature is logged. Anybody can send such requests.
const logUnsignedEvery = 10 * time.Second

// Health reports mostMismatches well-formed signatures that are refused in a row, for reportMismatchesFor after the last. A request
// without a signature, such as that of a scanner, does not count.
const (
	codeSignaturesRefused = "signatures-refused"
	mostMismatches        = 3
	reportMismatchesFor   = time.Hour
)

// readSignature sets the verifier, and closes the WebSocket, whose messages have no signature.
func (c *endpointConfig) readSignature(options *component.Config) {
	if c.signature = signature.Read(options); c.signature == nil {
		return
	}
	if options.Has("ws_path") && c.wsPath != "" {
		options.Errorf("ws_path", "cannot be combined with signature, because the messages of a WebSocket are not signed")
	}
	c.wsPath = ""
}

// idHeader returns the header that has the id of a request.
func (c *endpointConfig) idHeader() string {
	if c.signature != nil && c.signature.IDHeader() != "" {
		return c.signature.IDHeader()
	}
	return "Idempotency-Key"
}

// readSigned is readUnsigned for an endpoint with a signature. Only a verified request counts for the rate limit.
func (e *Endpoint) readSigned(w http.ResponseWriter, request *http.Request, memory component.Reservation) (content []byte, accepted bool) {
	claim, err := e.signature.Claim(request.Header, time.Now())
	if err != nil {
		e.refuseSignature(w, request, err)
		return nil, false
	}
	if content, err = e.readBody(w, request, memory); err != nil {
		e.refuseBody(w, request, err)
		return nil, false
	}
	if err := e.signature.Verify(claim, content); err != nil {
		e.refuseSignature(w, request, err)
		return nil, false
	}
	e.forgetMismatches()
	e.signature.Strip(request.Header)
	return content, e.mayPass(w, request)
}

func (e *Endpoint) refuseSignature(w http.ResponseWriter, request *http.Request, reason error) {
	total := e.unsigned.Add(1)
	last := e.unsignedLogged.Load()
	if (last == nil || time.Since(*last) >= logUnsignedEvery) && e.unsignedLogged.CompareAndSwap(last, new(time.Now())) {
		e.log.Warn("a request is refused for its signature; if its sender is yours, check the option signature and the clocks",
			"path", e.path, "from", request.RemoteAddr, "reason", reason, "refused", total)
	}
	isWellFormed := errors.Is(reason, signature.ErrMismatch) || errors.Is(reason, signature.ErrUntimely)
	if isWellFormed && e.mismatches.Add(1) >= mostMismatches {
		e.problems.Set(problem.Problem{
			Code: codeSignaturesRefused, Until: time.Now().Add(reportMismatchesFor), Text: "refuses the signatures of its latest requests",
			Remedy: "Compare the secret and the clock with those of the sender; the log has the reason. Then have the sender repeat its events.",
		})
	}
	http.Error(w, reason.Error(), http.StatusUnauthorized)
}

func (e *Endpoint) forgetMismatches() {
	if e.mismatches.Swap(0) > 0 {
		e.problems.Clear(codeSignaturesRefused)
	}
}
