package httpclient

import (
	"errors"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// retryAfter returns the pause that a response asks for, at most limit; 0 if it asks for none. A date is measured from the Date of the
// response, so that a difference between the clocks does not matter.
func retryAfter(header http.Header, limit time.Duration) time.Duration {
	value := strings.TrimSpace(header.Get("Retry-After"))
	if seconds, err := strconv.ParseFloat(value, 64); err == nil && !math.IsNaN(seconds) {
		return time.Duration(min(max(seconds, 0), limit.Seconds()) * float64(time.Second))
	}
	at, err := parseDate(value)
	if err != nil {
		return 0
	}
	now, err := parseDate(header.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), limit)
}

// parseDate reads the three forms of RFC 9110, 5.6.7, and those that servers write by mistake: a day with one digit, another name for
// GMT, or RFC 3339.
func parseDate(value string) (at time.Time, err error) {
	at, err = http.ParseTime(value)
	for _, layout := range []string{"Mon, 2 Jan 2006 15:04:05 GMT", "Mon, 2 Jan 2006 15:04:05 UTC", "Mon, 2 Jan 2006 15:04:05 -0700", time.RFC3339} {
		if err != nil {
			at, err = time.Parse(layout, value)
		}
	}
	return at, err
}

// postponedError is a failure after which the server must not be asked again before a time.
type postponedError struct {
	err   error
	until time.Time
}

func (e *postponedError) Error() string { return e.err.Error() }
func (e *postponedError) Unwrap() error { return e.err }

// RetryAfter returns the time that is left.
func (e *postponedError) RetryAfter() time.Duration { return max(time.Until(e.until), 0) }

// As converts the error to a component.RetryError with the time that is left.
func (e *postponedError) As(target any) bool {
	retry, is := target.(**component.RetryError)
	if is {
		*retry = &component.RetryError{After: e.RetryAfter(), Err: e.err}
	}
	return is
}

// pauseAfter returns how long a failure asks to wait.
func pauseAfter(err error) time.Duration {
	if postponed, is := errors.AsType[*postponedError](err); is {
		return postponed.RetryAfter()
	}
	return 0
}

var errHeld = errors.New("the server has asked for a pause (Retry-After)")

// holds records until when servers have asked for a pause, so that other messages and restarted workflows observe it, too. A hold applies
// to one URL, whatever its query. It is safe for concurrent use.
type holds struct {
	mu    sync.Mutex
	until map[string]time.Time // guarded by mu
	// sweepAt is the size of until at which expired holds are removed. Guarded by mu.
	sweepAt int
}

// note records the Retry-After of a response to a request for this URL, if it has one.
func (h *holds) note(u *url.URL, header http.Header, limit time.Duration) {
	pause := retryAfter(header, limit)
	if pause <= 0 {
		return
	}
	now, key := time.Now(), plainURL(u)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.until == nil {
		h.until = map[string]time.Time{}
	}
	if len(h.until) >= h.sweepAt {
		maps.DeleteFunc(h.until, func(_ string, until time.Time) bool { return !until.After(now) })
		h.sweepAt = 2*len(h.until) + 1
	}
	if until := now.Add(pause); until.After(h.until[key]) {
		h.until[key] = until
	}
}

// postpone returns err as a postponedError if the URL is on hold, and else nil.
func (h *holds) postpone(u *url.URL, err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.until) == 0 {
		return nil
	}
	if until := h.until[plainURL(u)]; until.After(time.Now()) {
		return &postponedError{err: err, until: until}
	}
	return nil
}

// holdingTransport observes Retry-After for requests that a library makes. The OAuth 2 library repeats a failed request at once with
// another style of authentication.
type holdingTransport struct {
	next  http.RoundTripper
	holds *holds
	limit time.Duration
}

// RoundTrip implements http.RoundTripper.
func (t *holdingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := t.holds.postpone(request.URL, errHeld); err != nil {
		if request.Body != nil {
			_ = request.Body.Close() // a RoundTripper has to
		}
		return nil, err
	}
	response, err := t.next.RoundTrip(request)
	if err == nil && response.StatusCode >= http.StatusBadRequest {
		t.holds.note(request.URL, response.Header, t.limit)
	}
	return response, err
}
