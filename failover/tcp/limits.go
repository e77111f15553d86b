package tcp

import "time"

// Limits on the resources that remote nodes can use.
const (
	// maxConfigured and maxLearned are how many peers there may be.
	maxConfigured = 64
	maxLearned    = 64
	// maxAccepted is how many connections others may have dialled, those of known hosts excepted; maxPerHost how many
	// from one host.
	maxAccepted = 256
	maxPerHost  = 32
	// maxClaims limits the accepted connections that claim to come from the same node and are used for replies.
	maxClaims = 4
	// outboxDatagrams and outboxBytes are how much waits for one node before the oldest is dropped.
	outboxDatagrams = 256
	outboxBytes     = 1 << 20
	// maxSaid is how many lines are logged about one peer within timing.quiet.
	maxSaid = 4
	// queue is how many datagrams may wait for the receiver before reading pauses. Connections take turns, so a flood on one cannot starve
	// the others.
	queue = 64
	// socketBuffer is what the system is asked to keep for a connection, in each direction; Linux takes twice that.
	socketBuffer = 64 << 10
)

// timing is how long things may take.
type timing struct {
	// lookup, dial and hello are for the steps of making a connection.
	lookup, dial, hello time.Duration
	// hint is how long a start may be kept waiting for the peers' names, if this node's place depends on them.
	hint time.Duration
	// A keep-alive frame is sent after idle. A connection is closed if it receives nothing for silence, or if a send takes longer than
	// write.
	idle, silence, write time.Duration
	// firstPause to maxPause are between two attempts to connect; slowPause is the most for a node that never answered.
	firstPause, maxPause, slowPause time.Duration
	// stale is how old a datagram may be that still waits.
	stale time.Duration
	// quiet is how long logging is suppressed for a flapping peer, once it has caused maxSaid lines within that time.
	quiet time.Duration
	// drain is how long Close waits for what is under way.
	drain time.Duration
	// A learned node is forgotten after unanswered if it was never connected, and otherwise after gone.
	unanswered, gone time.Duration
}

func defaultTiming() timing {
	return timing{
		lookup: 3 * time.Second, dial: 3 * time.Second, hello: 3 * time.Second, hint: time.Second,
		idle: time.Second, silence: 3 * time.Second, write: 3 * time.Second,
		firstPause: 50 * time.Millisecond, maxPause: 2 * time.Second, slowPause: 10 * time.Second,
		stale: time.Second, quiet: time.Minute, drain: 250 * time.Millisecond,
		unanswered: time.Minute, gone: time.Hour,
	}
}
