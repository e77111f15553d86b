package cachesync

import "time"

// pulse is the part of a link that tracks how promptly the standby answers. A standby is silent while the master waits for an
// acknowledgement or for a new stream. It is slow if it answers but has lagged behind the log for longer than the lag timeout.
type pulse struct {
	// processEnded is set when there is evidence that the standby's process has ended.
	processEnded bool
	// silentFrom and slowFrom are when the standby became silent or slow; zero if it is not.
	silentFrom, slowFrom time.Time
	// steadyFrom is the time since which the standby has certainly been in continuous contact with the master, or zero if unknown.
	steadyFrom time.Time
	// acks counts the acknowledgements that have come without a gap, and lastAck is when the last one came.
	acks    int
	lastAck time.Time
	// roundTrip is how long the last acknowledgement took.
	roundTrip time.Duration
	// partedAt is when the standby stopped following the log, or when the link was made if it never followed.
	partedAt time.Time
}

// beginStream notes that the standby has answered a hello. A slow standby stays slow until it has caught up.
func (p *pulse) beginStream() {
	p.processEnded, p.silentFrom = false, time.Time{}
	p.steadyFrom, p.acks = time.Time{}, 0
}

// endStream records that the stream has ended. The standby's silence starts now, unless it was already silent.
func (p *pulse) endStream(now time.Time, followed bool) {
	if followed {
		p.partedAt = now
	}
	if p.silentFrom.IsZero() {
		p.silentFrom = now
	}
}

// awaitAnswer notes that the master begins to wait for the standby.
func (p *pulse) awaitAnswer(now time.Time) { p.silentFrom = now }

// acknowledge records an acknowledgement, which ends the silence.
//
// A message proves to the standby only that the master was alive after the standby's previous acknowledgement, so the standby uses that
// time as its last contact (see following.heard). Its contact is therefore continuous if every four consecutive acknowledgements fall
// within the lag timeout.
func (p *pulse) acknowledge(sentAt, now time.Time, lagTimeout time.Duration) {
	p.roundTrip, p.silentFrom = now.Sub(sentAt), time.Time{}
	if p.acks > 0 && now.Sub(p.lastAck) > lagTimeout/3 {
		p.steadyFrom, p.acks = time.Time{}, 0
	}
	p.lastAck = now
	if p.acks++; p.acks == 3 {
		p.steadyFrom = now
	}
}

// silence is how long the standby has been silent.
func (p *pulse) silence(now time.Time) time.Duration {
	if p.silentFrom.IsZero() {
		return 0
	}
	return now.Sub(p.silentFrom)
}

// staleReportExpires returns the time from which no node relies on a Word that the standby sent before now. A Word is valid for validFor. If
// the standby was in contact with the master for that whole period, each such Word has Attached set and guarantees nothing, so there is no
// need to wait.
func (p *pulse) staleReportExpires(now time.Time, validFor time.Duration) time.Time {
	if !p.steadyFrom.IsZero() && !p.steadyFrom.After(now.Add(-validFor)) {
		return now
	}
	return now.Add(validFor)
}

// slow reports whether the standby is slow.
func (p *pulse) slow() bool { return !p.slowFrom.IsZero() }

// judgePace marks the standby as slow when lag reaches limit, and clears the mark if recovered is true. left is the time until the result
// may change, or until a master with no other standby stops waiting for the slow one. It is not positive if there is no such deadline.
func (p *pulse) judgePace(now time.Time, lag, limit, aloneAfter time.Duration, recovered bool) (left time.Duration, becameSlow bool) {
	switch {
	case p.slow() && recovered:
		p.slowFrom = time.Time{}
		return 0, false
	case p.slow():
		return p.slowFrom.Add(aloneAfter).Sub(now), false
	case lag >= limit:
		p.slowFrom = now
		return 0, true
	}
	return limit - lag, false
}
