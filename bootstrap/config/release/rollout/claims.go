package rollout

import "time"

// ClaimLifetime is how long a node waits for a deployment that has claimed it. It is not needed for safety.
const ClaimLifetime = 30 * time.Second

// Claims orders the conditional deployments that reach a node. Such a deployment claims all its nodes before it changes one. Of two that
// have a node in common, the later one therefore builds on the earlier one, or one of them fails.
type Claims struct {
	// holder has the latest claim, which it got at since, when the node had the record over.
	holder, over Record
	since        time.Time
	// displaced is the latest deployment that has lost its claim before the node had activated it.
	displaced Record
}

// Serial returns that of the latest claim. A new one needs a higher serial.
func (c *Claims) Serial() int64 { return c.holder.Serial }

// Grant reports whether r gets the claim. own is the record of the node, and checked is the one with which it has answered the check of r.
func (c *Claims) Grant(r, checked, own Record, now time.Time) bool {
	isPending := own == c.over && now.Sub(c.since) < ClaimLifetime && c.holder.Node != r.Node
	if own != checked || !r.After(c.holder) || isPending {
		return false
	}
	if c.holder.After(own) {
		c.displaced = c.holder
	}
	c.holder, c.over, c.since = r, own, now
	return true
}

// Contests reports whether a deployment that has not seen r may still replace it. It is called after the activation of r.
func (c *Claims) Contests(r Record) bool { return !r.After(c.displaced) }
