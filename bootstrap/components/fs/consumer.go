package fs

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/plugins/component"
)

// errNotOpen is returned by what is used before Open or after Close.
var errNotOpen = errors.New("not open")

// Consumer takes files from a folder, one message each. How it claims them is described at the top of the package.
type Consumer struct {
	config ConsumerConfig

	mu   sync.Mutex
	scan *scan // guarded by mu; nil when not open
	// rescanned is the last scan's, or a channel that is never closed.
	rescanned <-chan struct{} // guarded by mu
}

var (
	_ component.Consumer  = (*Consumer)(nil)
	_ component.Rescanner = (*Consumer)(nil)
	_ component.Connector = (*Consumer)(nil)
)

// NewConsumer touches nothing yet.
func NewConsumer(config ConsumerConfig) *Consumer {
	config.Logger = config.Logger.With("component", config.Path)
	return &Consumer{config: config, rescanned: make(chan struct{})}
}

// Open lists the folder for the first time.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.scan != nil {
		return wrap(c.config.Path, errors.New("already open"))
	}
	if err := ensure(c.config.Directory, c.config.Create); err != nil {
		return wrap(c.config.Path, err)
	}
	if c.config.TooLarge != "" {
		if err := ensure(c.config.TooLarge, c.config.Create); err != nil {
			return wrap(c.config.Path, fmt.Errorf("too-large: %w", err))
		}
	}
	scan := newScan(c.config)
	scan.host, scan.afterReleased = component.HostFrom(ctx), followsReleased(ctx)
	if c.config.Watch {
		scan.watch = newWatch(c.config.Logger)
	}
	c.config.Claims.open(scan)
	if err := scan.begin(); err != nil {
		c.config.Claims.close(scan)
		return wrap(c.config.Path, errors.Join(err, scan.watch.close()))
	}
	c.scan, c.rescanned = scan, scan.rescanned
	return nil
}

// Receive waits for the next file and reads it. It holds no file but the one that it returns.
func (c *Consumer) Receive(ctx context.Context) (*component.Delivery, error) {
	c.mu.Lock()
	scan := c.scan
	c.mu.Unlock()
	if scan == nil {
		return nil, wrap(c.config.Path, errNotOpen)
	}
	delivery, err := scan.next(ctx)
	return delivery, wrap(c.config.Path, err)
}

// Close leaves files that are not settled claimed, for the next consumer of the folder.
func (c *Consumer) Close(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	scan := c.scan
	c.scan = nil
	if scan == nil {
		return nil
	}
	c.config.Claims.close(scan)
	scan.listing.Lock()
	scan.walk.close()
	scan.listing.Unlock()
	return wrap(c.config.Path, scan.watch.close())
}

// Unconnected returns why the folder cannot be listed, nil if it can: its share may be away.
func (c *Consumer) Unconnected() error {
	c.mu.Lock()
	scan := c.scan
	c.mu.Unlock()
	if scan == nil {
		return nil
	}
	scan.mu.Lock()
	defer scan.mu.Unlock()
	return scan.trouble
}

// Restrict implements component.Restricter. Only in a folder that all nodes share does the next master find the files, under the same ids.
func (c *Consumer) Restrict(declared component.Capabilities) component.Capabilities {
	declared.Redelivers = c.config.Shared
	return declared
}

// Rescanned is closed when every claimed file that was there at Open was delivered, or reported as undeliverable.
func (c *Consumer) Rescanned() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rescanned
}
