// Package spool is an example of custom components: a consumer and a producer for a folder with one file per message, and a service
// that validates IBANs.
package spool

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Definitions returns all components of this package.
func Definitions() []component.Definition {
	return []component.Definition{Consumer(), IBAN(), Producer()}
}

// Consumer reads the files of a folder, and deletes each when it is acknowledged. A sender must never reuse a name, and must write under a
// name that begins with a dot until the file is complete.
func Consumer() component.Definition {
	spec := component.Spec{
		Name:    "spool",
		Summary: "Reads and deletes the files of a folder.",
		Options: []component.Option{
			{Name: "directory", Type: component.TypeString, Required: true, Example: "in", Doc: "The folder, which all nodes share."},
			{Name: "interval", Type: component.TypeDuration, Default: "1s", Min: "1ms", Doc: "The pause when the folder is empty."},
		},
		// A file stays under its name until it is acknowledged, so any node finds it again.
		Capabilities: component.Capabilities{Redelivers: true, Requeues: true},
	}
	return component.DefineConsumer(spec, func(config *component.Config, _ component.Env) (*consumer, error) {
		return &consumer{directory: config.Path("directory"), interval: config.Duration("interval")}, nil
	})
}

type consumer struct {
	directory string
	interval  time.Duration
	// listed is the rest of the latest listing. Only Receive uses it.
	listed []os.DirEntry
	// unsettled has the names of the files that the node is working on, as keys.
	unsettled sync.Map
}

func (c *consumer) Open(context.Context) error  { return os.MkdirAll(c.directory, 0o750) }
func (c *consumer) Close(context.Context) error { return nil }

func (c *consumer) Receive(ctx context.Context) (*component.Delivery, error) {
	for {
		if len(c.listed) == 0 {
			var err error
			if c.listed, err = os.ReadDir(c.directory); err != nil {
				return nil, err
			}
		}
		for len(c.listed) > 0 {
			entry := c.listed[0]
			c.listed = c.listed[1:]
			if _, busy := c.unsettled.Load(entry.Name()); busy || entry.IsDir() || strings.HasPrefix(entry.Name(), ".") {
				continue
			}
			if delivery, err := c.read(entry.Name()); !errors.Is(err, fs.ErrNotExist) { // else it was acknowledged since the listing
				return delivery, err
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(c.interval):
		}
	}
}

func (c *consumer) read(name string) (*component.Delivery, error) {
	path := filepath.Join(c.directory, name)
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	part := component.NewMessage(content)
	part.Metadata["filename"] = name
	c.unsettled.Store(name, nil)
	settle := func(_ context.Context, failure error) error {
		defer c.unsettled.Delete(name)
		if failure != nil {
			return nil // the next listing has the file again
		}
		return os.Remove(path)
	}
	return &component.Delivery{ID: name, Parts: []*component.Message{part}, Settle: settle}, nil
}
