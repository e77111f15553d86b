package cachesync

const (
	// onePacket is the size of a message that fits into one packet on any network: IPv6 requires an MTU of 1280 bytes.
	onePacket = 1000
	// severalPackets is the size of a message that fills a packet on any network, even one with jumbo frames.
	severalPackets = 32 << 10
)

// largeStalls is the part of a link that detects a path which drops large packets, as one with a wrong MTU does. On such a path a stream
// stalls at a large message, and the standby answers the small hello of the next stream normally.
type largeStalls struct {
	// pending is the size of what was unacknowledged when the last stream ended, if that was large; else 0.
	pending int
	// count is the number of such streams after which the standby answered a hello, and smallest the least of their sizes.
	count, smallest int
}

func (s *largeStalls) endStream(unacknowledged int) {
	s.pending = 0
	if unacknowledged > onePacket {
		s.pending = unacknowledged
	}
}

// beginStream notes that the standby has answered a hello.
func (s *largeStalls) beginStream() {
	if s.pending == 0 {
		return
	}
	if s.count == 0 || s.pending < s.smallest {
		s.smallest = s.pending
	}
	s.pending = 0
	s.count++
}

// acknowledge notes a message that has arrived. The suspicion ends if it was as large as one that has stalled, or has filled a packet.
func (s *largeStalls) acknowledge(bytes int) {
	if bytes >= min(s.smallest, severalPackets) {
		s.count = 0
	}
}

// suspected reports whether the path seems to drop large packets. It takes two stalls, because any outage can interrupt one large message.
func (s *largeStalls) suspected() bool { return s.count >= 2 }
