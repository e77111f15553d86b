package mllp

import (
	"hash/crc32"
	"net"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mllp/ack"
	"github.com/understudy-ha/understudy/bootstrap/health"
)

// This file tells health what becomes of the messages of each sender, so that it can report one that is always refused.

// shortestMessage is the size below which a frame cannot have lost a message. Some senders keep their connection open with such frames.
const shortestMessage = len(`MSH|^~\&|`)

// request identifies the sender by its address, because a frame that is no HL7 message names none.
func (s *session) request() health.Request {
	_, port, _ := net.SplitHostPort(s.server.address) // the options have been checked
	// The prefix keeps it apart from the same address at an HTTP port, whose failed connections are not this workflow's.
	digest := crc32.ChecksumIEEE([]byte("mllp " + s.remoteIP))
	return health.Request{Port: "port " + port, Workflow: s.server.problems.Workflow(), Address: digest, Sender: digest}
}

func (s *session) turnAway(cause string) {
	if s.server.problems.Requests().TurnAway(s.request(), cause, time.Now()).LocksOut {
		s.server.log.Warn("every message of a known sender is turned away", "from", s.remoteIP, "reason", cause)
	}
}

func (s *session) record(outcome ack.Outcome) {
	requests := s.server.problems.Requests()
	if outcome == ack.Accepted {
		requests.Accept(s.request(), time.Now())
	} else if outcome == ack.Refused && requests.Invalid(s.request(), "a negative acknowledgement", time.Now()).LocksOut {
		s.server.log.Warn("every message of a known sender is answered as invalid", "from", s.remoteIP)
	}
}
