package fs

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Consumer takes files from a folder. How it claims them is described at the top of the package.
type Consumer struct {
	config ConsumerConfig

	mu   sync.Mutex
	open *opened // guarded by mu; nil when not open
	// rescanned is the channel of the last scan, or one that is never closed.
	rescanned <-chan struct{} // guarded by mu
}

// opened is a consumer between Open and Close.
type opened struct {
	scan  *scan
	gauge *files.Gauge
	// memory and records are nil if a file is one message.
	memory  *files.Memory
	records *files.Records
}

var (
	_ component.Consumer         = (*Consumer)(nil)
	_ component.Rescanner        = (*Consumer)(nil)
	_ component.Connector        = (*Consumer)(nil)
	_ component.ConnectionTester = (*Consumer)(nil)
	_ component.Backlogger       = (*Consumer)(nil)
)

// NewConsumer touches nothing yet.
func NewConsumer(config ConsumerConfig) *Consumer {
	config.Logger = config.Logger.With("component", config.Path)
	return &Consumer{config: config, rescanned: make(chan struct{})}
}

// Open lists the folder for the first time.
func (c *Consumer) Open(ctx context.Context) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	config := &c.config
	if c.open != nil {
		return wrap(config.Path, errors.New("already open"))
	}
	if err := config.ensureFolders(); err != nil {
		return wrap(config.Path, err)
	}
	scan := newScan(c.config)
	scan.host, scan.afterReleased = component.HostFrom(ctx), followsReleased(ctx)
	if config.Watch {
		scan.watch = newWatch(config.Watcher, config.Logger)
	}
	config.Claims.open(scan)
	open := &opened{scan: scan, gauge: files.NewGauge(ctx, config.Poll, scan.listWaiting)}
	scan.disposal = files.StartDisposal(ctx, scan.markers.Storage, config.Archive, config.Path, config.Logger)
	if err = scan.begin(); err == nil && config.Records != nil {
		open.memory, err = files.OpenMemory(ctx, config.StateDir, config.Path, config.Logger)
	}
	if err != nil {
		return wrap(config.Path, errors.Join(err, open.close(ctx)))
	}
	c.open, c.rescanned = open, scan.rescanned
	if config.Records != nil {
		open.records = files.StartRecords(ctx, &config.Handling, open.memory, config.Logger, scan.next, scan.rescanned)
		c.rescanned = open.records.Rescanned()
	}
	return nil
}

func (c *ConsumerConfig) ensureFolders() error {
	if err := ensure(c.Directory, c.Create); err != nil {
		return err
	}
	if c.TooLarge != "" {
		if err := ensure(c.TooLarge, c.Create); err != nil {
			return fmt.Errorf("too-large: %w", err)
		}
	}
	if c.Archive.Directory != "" {
		if err := ensure(c.Archive.Directory, true); err != nil {
			return fmt.Errorf("archive: %w", err)
		}
	}
	return nil
}

func (c *Consumer) opened() *opened {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// Receive waits for the next file, or its next records, and reads that.
func (c *Consumer) Receive(ctx context.Context) (delivery *component.Delivery, err error) {
	switch open := c.opened(); {
	case open == nil:
		err = files.ErrNotOpen
	case open.records != nil:
		delivery, err = open.records.Receive(ctx)
	default:
		delivery, err = open.scan.next(ctx)
	}
	return delivery, wrap(c.config.Path, err)
}

// Close leaves files that are not settled claimed, for the next consumer of the folder.
func (c *Consumer) Close(ctx context.Context) error {
	c.mu.Lock()
	open := c.open
	c.open = nil
	c.mu.Unlock()
	if open == nil {
		return nil
	}
	return wrap(c.config.Path, open.close(ctx))
}

func (o *opened) close(ctx context.Context) error {
	scan := o.scan
	o.records.Close(ctx)
	o.memory.Close(ctx)
	o.gauge.Close()
	scan.disposal.Close()
	scan.config.Claims.close(scan)
	scan.listing.Lock()
	scan.walk.close()
	scan.listing.Unlock()
	return scan.watch.close()
}

// Unconnected returns why the folder cannot be listed, nil if it can: its network share may be unreachable.
func (c *Consumer) Unconnected() error {
	open := c.opened()
	if open == nil {
		return nil
	}
	open.scan.mu.Lock()
	defer open.scan.mu.Unlock()
	return open.scan.trouble
}

// TestConnection implements component.ConnectionTester.
func (c *Consumer) TestConnection(context.Context) error {
	return Usable(c.config.Directory, c.config.Create)
}

// Backlog implements component.Backlogger. It counts files, not records.
func (c *Consumer) Backlog() (component.Backlog, bool) {
	if open := c.opened(); open != nil {
		return open.gauge.Backlog()
	}
	return component.Backlog{}, false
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
