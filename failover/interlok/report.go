package interlok

import "github.com/understudy-ha/understudy/failover/interlok/rules"

// report logs a report of the machine, in the wording of Interlok 4 where there is one. Reports that other senders can cause are
// rate-limited.
func (n *Node) report(r rules.Report) {
	say := n.log.Info
	switch r.Kind {
	case rules.Progress:
		say = n.log.Debug
	case rules.Conflict, rules.Yielded, rules.Stalled:
		say = n.log.Warn
	case rules.Crowded:
		say = n.log.Warn
		n.dropped[r.Kind.String()]++
	case rules.Assigned, rules.Moved, rules.Promoting, rules.TimedOut, rules.Muted, rules.Unmuted:
	}
	key := r.Kind.String() + " " + r.Peer
	if r.Kind == rules.Crowded {
		key = r.Kind.String()
	}
	if r.Peer != "" && !n.quiet.First(key, n.clock()) {
		say = n.log.Debug
	}
	attrs := []any{"kind", r.Kind.String()}
	if r.Peer != "" {
		attrs = append(attrs, "peer", r.Peer)
	}
	say(r.Text, attrs...)
}
