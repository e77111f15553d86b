package cachesync

import "time"

// pulse is the part of a link that tracks how promptly the standby answers. A standby is silent while the master waits for an
// acknowledgement or for a new stream. It is slow if it answers but has lagged behind the log for longer than the lag timeout.
type pulse struct {
	// processEnded is set when there is evidence that the standby's process has ended.
	processEnded bool
	// silentFrom and slowFrom are when the standby became silent or slow; zero if it is not.
	silentFrom, slowFrom time.Time
	// steadyFrom is the time since which the standby has certainly heard the master without a gap; zero if that is not certain.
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

// endStream notes that the stream has ended. The standby is silent from now on, unless it was before.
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

// acknowledge notes an acknowledgement, which ends the silence.
//
// A standby knows only that a message was sent after its previous acknowledgement had arrived, so that is the time at which it counts
// the master as heard (see following.heard). It has therefore heard the master without a gap if any four acknowledgements in a row come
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

// staleWordExpires returns the time from which no other node relies on a Word that the standby has given before now. Nodes rely on a
// Word for validFor. If the standby has heard the master for all that time, each such Word says Attached, and so promises nothing.
func (p *pulse) staleWordExpires(now time.Time, validFor time.Duration) time.Time {
	if !p.steadyFrom.IsZero() && !p.steadyFrom.After(now.Add(-validFor)) {
		return now
	}
	return now.Add(validFor)
}

// slow reports whether the standby is slow.
func (p *pulse) slow() bool { return !p.slowFrom.IsZero() }

// judgePace makes the standby slow when its lag reaches limit. recovered ends that. The result left is the time until the verdict may
// change, or until a master that has no other standby stops waiting for the slow one; it is not positive if there is no such deadline.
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
