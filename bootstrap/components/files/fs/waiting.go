package fs

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
)

// Inbox is the folder of a consumer that does not run, as on a standby. It changes nothing there. It is used by one goroutine at a time.
type Inbox struct {
	config *ConsumerConfig
	// previous is the last listing, sorted.
	previous []string
}

// Inbox returns the consumer's folder. It touches nothing yet.
func (c *Consumer) Inbox() *Inbox {
	return &Inbox{config: &c.config}
}

// Directory is the absolute path of the folder.
func (b *Inbox) Directory() string { return b.config.Directory }

// Stranded lists the folder, and returns the files that the consumer would take and that were there at the previous call, too. It
// returns none if the folder may be shared and a file has left it since then, because another node is consuming it. Of a large folder
// only the first piece is read.
func (b *Inbox) Stranded() []string {
	config, previous := b.config, b.previous
	if config.Schedule != nil { // files are meant to wait
		return nil
	}
	b.previous = b.list()
	var stranded []string
	for _, entry := range previous {
		_, remains := slices.BinarySearch(b.previous, entry)
		switch {
		case !remains && config.Shared:
			return nil
		case remains && !files.IsClaimed(entry):
			stranded = append(stranded, entry)
		}
	}
	// The consumer skips files that are still being written, so at least one must have been complete for long enough.
	if !slices.ContainsFunc(stranded, func(entry string) bool {
		found, err := look(filepath.Join(config.Directory, entry))
		return err == nil && time.Since(time.Unix(0, found.modified)).Abs() >= max(config.Quiet, config.MinAge)+config.Poll
	}) {
		return nil
	}
	return stranded
}

// list returns nothing for a folder that cannot be read: a standby may get its folders only when it is promoted.
func (b *Inbox) list() (names []string) {
	seen := 0
	_, _ = files.Walk(context.Background(), b.config.location(), &b.config.ConsumerConfig, nil, func(entry files.Entry) bool {
		if b.config.Filter.Matches(originalName(entry.Name)) {
			names = append(names, filepath.FromSlash(entry.Name))
		}
		seen++
		return seen < files.ChunkSize
	})
	slices.Sort(names)
	return names
}
