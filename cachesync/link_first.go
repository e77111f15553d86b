package cachesync

import (
	"sync"
	"time"
)

// firstAttempt is the part of a link that reports the outcome of the first connection to Lead. Lead waits for answer before it seals the
// earlier terms, and for settled before it returns.
type firstAttempt struct {
	// timeout is how long the peer may take to answer.
	timeout time.Duration
	// answer gets the peer's answer to the first hello, or is closed if there is none.
	answer chan Answer
	// over is set once answer has its value or is closed. Only the link's goroutine uses it.
	over bool
	// settled is closed when the peer is in sync for the first time, or when the first stream has failed.
	settled    chan struct{}
	settleOnce sync.Once
}

// answered passes the peer's answer on, if this is the first attempt.
func (a *firstAttempt) answered(answer Answer) {
	if !a.over {
		a.over = true
		a.answer <- answer
	}
}

// fail notes that a stream has ended, and reports whether it was the first one and had no answer.
func (a *firstAttempt) fail() (unanswered bool) {
	if a.over {
		return false
	}
	a.over = true
	close(a.answer)
	return true
}

// settle lets Lead stop waiting for this peer. It may be called again, from any goroutine.
func (a *firstAttempt) settle() { a.settleOnce.Do(func() { close(a.settled) }) }
