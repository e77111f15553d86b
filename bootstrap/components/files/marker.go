package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// Markers are the files that senders write when a file is complete: order.csv.done for order.csv. With an empty Suffix there are none.
//
// A marker must not outlast its file, or the next file of that name would look complete while it is written. Nor may it go first, or a
// crash would leave a file that is never taken. So a consumer that claims files renames the marker to order.csv.done.wip, then claims the
// file, and removes the claimed marker just before the file. A later file of the same name waits until then, and has a marker of its own.
type Markers struct {
	Storage Storage
	Suffix  string
}

// Claim claims the marker of a file, unless that has been done.
func (m Markers) Claim(ctx context.Context, name string) error {
	if m.Suffix == "" {
		return nil
	}
	err := rename(ctx, m.Storage, name+m.Suffix, name+m.Suffix+ClaimSuffix, true)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = m.Storage.Stat(ctx, name+m.Suffix+ClaimSuffix)
	}
	if err != nil {
		return fmt.Errorf("claim the marker: %w", err)
	}
	return nil
}

// Release removes the claimed marker of a file.
func (m Markers) Release(ctx context.Context, name string) error {
	if m.Suffix == "" {
		return nil
	}
	if err := remove(ctx, m.Storage, name+m.Suffix+ClaimSuffix); err != nil {
		return fmt.Errorf("remove the marker: %w", err)
	}
	return nil
}

// Find returns the marker of a file, claimed or not. Its Name is "" if there is none.
func (m Markers) Find(ctx context.Context, name string) (Entry, error) {
	marker, err := m.Storage.Stat(ctx, name+m.Suffix)
	if errors.Is(err, fs.ErrNotExist) {
		marker, err = m.Storage.Stat(ctx, name+m.Suffix+ClaimSuffix)
	}
	if err != nil {
		return Entry{}, unless(err, fs.ErrNotExist)
	}
	return marker, nil
}
