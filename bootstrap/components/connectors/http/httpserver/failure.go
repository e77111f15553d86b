package httpserver

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The responses to senders. Each states whether the message may have had an effect.
const (
	sayClosing  = "this workflow is closing here: nothing was done with the message; send it again"
	sayBusy     = "no worker was free in time: nothing was done with the message; send it again"
	sayBlocked  = "an earlier message with the same key has failed: nothing was done with this one; send it again later"
	sayNoMemory = "the server has no room for the message now: nothing was done with it; send it again"
	sayUnknown  = "the message is in work, and its end is not known yet: it may still come to its end; if you send it again, then under the same id"
	sayBroken   = "the message did not arrive whole: nothing was done with it"
	sayReused   = "this Idempotency-Key was used for a different request: nothing was done with this one; send it with a new key"
	sayForeign  = "this id was used with other credentials: nothing was done with this request; if it repeats one of yours, that one has arrived, otherwise send it with a new id"
	sayCrowded  = "too many earlier requests are unfinished: nothing was done with this one; send it again later"
	sayUnsure   = "a receiver may have the message, and an operator has to check that: do not send it as a new one"
	sayRefused  = "the message was refused because of its content"
	sayFailed   = "the message could not be processed"
)

func comeAgain(w http.ResponseWriter, why string) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, why, http.StatusServiceUnavailable)
}

// fail answers a request whose message has failed. The error may name internal servers and quote their data, so it goes to the log. The
// sender gets a reference to that line.
func (e *Endpoint) fail(w http.ResponseWriter, request identity, failure error) {
	status, text := http.StatusBadGateway, sayFailed
	switch {
	case errors.Is(failure, component.ErrContinues): // the node or the workflow stops, and the message does not
		http.Error(w, sayUnknown, http.StatusGatewayTimeout)
		return
	case errors.Is(failure, component.ErrIDReused):
		http.Error(w, sayReused, http.StatusUnprocessableEntity)
		return
	case errors.Is(failure, ports.ErrOtherSender):
		http.Error(w, sayForeign, http.StatusUnprocessableEntity)
		return
	case errors.Is(failure, ports.ErrUnsure):
		text = sayUnsure
		if request.key == "" { // senders repeat after a 502, and this repeat might count as a new message
			status = http.StatusUnprocessableEntity
		}
	case component.IsContent(failure):
		status, text = http.StatusUnprocessableEntity, sayRefused
		if explained, is := errors.AsType[*component.ExplainedError](failure); is {
			text += ": " + explained.Reason
		}
	case errors.Is(failure, ports.ErrTooManyHeld):
		comeAgain(w, sayCrowded)
		return
	case errors.Is(failure, ports.ErrKeyBlocked):
		comeAgain(w, sayBlocked)
		return
	case errors.Is(failure, component.ErrNotStarted):
		comeAgain(w, sayClosing)
		return
	}
	reference := request.reference()
	e.log.Warn("a request is answered with a failure", "path", e.path, "status", status, "reference", reference, "error", failure)
	http.Error(w, text+" (reference "+reference+")", status)
}

// stageAfter returns the stage of a request whose message has failed. The workflow has done nothing with one whose id is taken.
func stageAfter(failure error) stage {
	switch {
	case errors.Is(failure, component.ErrIDReused), errors.Is(failure, ports.ErrOtherSender):
		return stageOutside
	case component.IsContent(failure) && ports.ReasonForSender(failure) != "":
		return stageInvalid
	}
	return stageFailed
}

// reference returns a name for the failure of a request. It is the same for its repeats, on any node.
func (i identity) reference() string {
	seed := i.key + "\n" + i.digest
	if i.key == "" {
		seed = rand.Text()
	}
	sum := sha256.Sum256([]byte(seed))
	return hex.EncodeToString(sum[:8])
}
