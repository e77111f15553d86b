package elector

import (
	"context"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/plugins/lease"
)

// serverFault is why requests for the role's key fail.
type serverFault struct {
	// text is the error for the operator; empty while requests succeed.
	text string
	// onWrite is true if a write has failed. A successful read alone does not clear that, since the login may lack only write permission.
	onWrite bool
}

// runLease carries out the machine's steps, one at a time, until ctx ends.
func (c *campaign) runLease(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		c.mu.Lock()
		c.updateHostLocked() // Whether this node may lead depends on the in-sync set that the key has now.
		step := c.machine.Next(c.clock())
		c.publishLocked()
		c.mu.Unlock()
		switch step.Action {
		case lease.Read:
			c.read(ctx)
		case lease.Write:
			c.write(ctx, step)
		case lease.Wait:
			timer.Reset(step.For)
			select {
			case <-timer.C:
			case <-c.wakeLease:
			case <-ctx.Done():
			}
		}
	}
}

func (c *campaign) read(ctx context.Context) {
	request, cancel := context.WithTimeout(ctx, c.requestTimeout())
	defer cancel()
	value, revision, err := c.bucket.Read(request, c.prefix+roleKey)
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock()
	if err != nil {
		c.setFaultLocked(ctx, err, false)
		c.machine.Failed(now)
		return
	}
	c.machine.Found(now, revision, c.decode(value))
	if holder := c.machine.State(now).Holder; !c.fault.onWrite || holder != "" && holder != c.node {
		c.clearFaultLocked()
	}
	c.publishLocked()
}

func (c *campaign) write(ctx context.Context, step lease.Step) {
	request, cancel := context.WithTimeout(ctx, c.requestTimeout())
	defer cancel()
	revision, err := c.bucket.Replace(request, c.prefix+roleKey, step.Record.Encode(), step.Expect)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch now := c.clock(); {
	case err == nil:
		c.clearFaultLocked()
		c.machine.Wrote(now, revision)
	case errors.Is(err, ErrConflict):
		c.clearFaultLocked()
		c.machine.Refused(now)
	default:
		c.setFaultLocked(ctx, err, true)
		c.machine.Failed(now)
	}
	c.publishLocked()
}

func (c *campaign) decode(value []byte) lease.Record {
	r, err := lease.Decode(value)
	if err != nil {
		c.log.Warn("another program has written to the role's key; it counts as a master that does not renew its lease", "key", c.prefix+roleKey, "error", err)
	}
	return r
}

// setFaultLocked records a failed request, and logs the first of a series. It ignores requests cancelled by the end of the campaign.
func (c *campaign) setFaultLocked(ctx context.Context, err error, onWrite bool) {
	if ctx.Err() != nil {
		return
	}
	err = explainTimeout(err, c.requestTimeout())
	if c.fault.text == "" {
		c.log.Warn("the election cannot use "+c.servers+", trying again", "error", err)
	}
	c.fault = serverFault{text: err.Error(), onWrite: onWrite}
}

func (c *campaign) clearFaultLocked() {
	if c.fault.text != "" {
		c.log.Info(c.servers + " answer again")
	}
	c.fault = serverFault{}
}

// disconnected makes the machine read the key again after the connection was lost.
func (c *campaign) disconnected() {
	c.mu.Lock()
	c.machine.Disconnected()
	c.mu.Unlock()
	wake(c.wakeLease)
}
