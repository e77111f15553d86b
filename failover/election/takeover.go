package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Takeover describes how a node became master.
type Takeover struct {
	Cause Cause
	// After is the term of the previous master; zero if there was none.
	After cluster.Term
	// Detection is the time from that master's last heartbeat to the suspicion; 0 if it resigned or its process was seen to exit. Wait is
	// the time from the suspicion to the claim, and Claim the time from the claim to the promotion.
	Detection, Wait, Claim time.Duration
	// Heard holds the age of each live peer's last message at the time of the promotion.
	Heard []Hearing
}

// Hearing is the age of the last message received from a node.
type Hearing struct {
	NodeID string
	Age    time.Duration
	// Address is the node's unicast address; set only with Config.Introduce.
	Address string
}
