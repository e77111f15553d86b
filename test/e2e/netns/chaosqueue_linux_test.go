package netns_test

import (
	"slices"
	"time"
)

// pairsTimeout lets open groups outlast some faults, and time out during others.
const pairsTimeout = 5 * time.Second

// feedPairs is called just before each fault.
func (c *chaos) feedPairs() {
	c.t.Helper()
	if err := c.pairs.Feed(c.Cluster, 100); err != nil {
		c.t.Fatal(err)
	}
}

// countPairs requires that each member of the queue is in exactly one group. Two masters at once may each put it into one.
func (c *chaos) countPairs() {
	c.t.Helper()
	r, err := c.pairs.Count()
	c.t.Logf("pairs: %v", r)
	torn := slices.ContainsFunc(c.ordeals, func(o ordeal) bool { return o.torn })
	if err != nil || len(r.Lost)+len(r.Mixed) > 0 || len(r.Repeated) > 0 && !torn {
		c.t.Errorf("pairs: %v: %v", r, err)
	}
}
