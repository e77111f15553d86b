package cachesync

import "time"

const (
	// window is how many messages to a standby may be unacknowledged. Log entries accumulate while the window is full, so a window of one
	// gives the largest batches. On loopback with many writers its median latency was slightly lower than with two; a connection with a
	// long round trip might benefit from more.
	window = 1
	// timeoutPerMiB is added to the lag timeout for each MiB that a standby has to receive, so that a large message on a slow connection
	// is not mistaken for silence.
	timeoutPerMiB = 250 * time.Millisecond
)

// patience returns the lag timeout, extended by the time allowed for receiving bytes.
func patience(lagTimeout time.Duration, bytes int) time.Duration {
	return lagTimeout + time.Duration(bytes>>20)*timeoutPerMiB
}

// underway is the part of a link that tracks the messages which were sent on the current stream and are not acknowledged yet.
type underway struct {
	messages fifo[message]
	bytes    int       // the sum of their sizes
	sentAt   time.Time // when the last message was sent
}

// message is the master's record of a batch or snapshot chunk that the standby has not acknowledged yet.
type message struct {
	bytes int
	// setVersion is the version of the in-sync set that the message carries, or 0. leavesOut means that the standby is not in that set.
	setVersion uint64
	leavesOut  bool
}

// idle reports whether every message is acknowledged.
func (u *underway) idle() bool { return u.messages.len() == 0 }

// hasRoom reports whether the window allows another message.
func (u *underway) hasRoom() bool { return u.messages.len() < window }

// add notes a message that is about to be sent.
func (u *underway) add(m message, now time.Time) {
	u.messages.push(m)
	u.bytes += m.bytes
	u.sentAt = now
}

// acknowledge removes the oldest message and returns it. There must be one.
func (u *underway) acknowledge() message {
	oldest := u.messages.all()[0]
	u.messages.drop(1)
	u.bytes -= oldest.bytes
	return oldest
}

// silenceLimit is how long the standby may take to answer.
func (u *underway) silenceLimit(lagTimeout time.Duration) time.Duration {
	return patience(lagTimeout, u.bytes)
}
