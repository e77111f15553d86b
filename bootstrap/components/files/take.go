package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// This file has what the inbox does with one file.

// take returns a file as a delivery, or nil if it cannot be delivered now.
func (in *inbox) take(ctx context.Context, c *candidate) *component.Delivery {
	in.mu.Lock()
	known, overtakes := *c, in.claimed[c.name] > 0
	in.mu.Unlock()
	switch {
	case overtakes: // an earlier file of this name is not done, and the receiver may keep only the last
		return nil
	case known.finished != nil:
		if err := in.finish(ctx, c, *known.finished); err != nil {
			in.postpone(ctx, c, err)
		}
		return nil
	case known.listed.Irregular:
		in.refuse(c, "is not a regular file")
		return nil
	case known.listed.Size > in.config.MaxSize && !in.config.ByReference(known.listed.Size):
		in.refuse(c, fmt.Sprintf("has %d bytes, max-size is %d: move it away, raise max-size, or set records or stream", known.listed.Size, in.config.MaxSize))
		return nil
	case in.config.AwaitsUpgrade(known.listed.Size, in.host):
		in.postpone(ctx, c, ErrMixedCluster)
		return nil
	}
	delivery, err := in.fetch(ctx, c, known.listed)
	if err != nil {
		in.postpone(ctx, c, err)
	}
	return delivery
}

// fetch claims and reads a file. It returns nil and no error if the file is done already.
func (in *inbox) fetch(ctx context.Context, c *candidate, listed Entry) (delivery *component.Delivery, err error) {
	var memory component.Reservation
	byReference := in.config.ByReference(listed.Size)
	if !byReference {
		if memory, err = component.HostFrom(ctx).Reserve(ctx, listed.Size); err != nil {
			return nil, err
		}
		defer func() {
			if delivery == nil {
				memory.Release()
			}
		}()
	}
	file, err := in.storage.Stat(ctx, in.path(c.name))
	if err != nil {
		return nil, err
	}
	coarse := listed.ModTime.Equal(listed.ModTime.Truncate(time.Minute))
	if file.Size != listed.Size || file.Version != listed.Version || !coarse && !file.ModTime.Equal(listed.ModTime) {
		return nil, ErrChanged
	}
	original, claimed := originalName(c.name)
	if in.claims && !claimed {
		// Some servers give a renamed file a new time, and so a new id. A stream would notice that only after its records are delivered.
		if file.Name, err = in.claim(ctx, c); err == nil && byReference {
			err = verify(ctx, in.storage, file)
		}
		if err != nil {
			return nil, err
		}
	}
	taken := Finished{Entry: file, Original: in.path(original), Relative: original, ID: in.idOf(c.name, file)}
	if in.config.Keep && in.memory.isKept(taken.ID) {
		in.update(func() { c.keptAs, c.checked = taken.ID, time.Now() })
		return nil, nil
	}
	part := &component.Message{
		Stream: streamOfFile(in.storage, file), Metadata: Metadata(taken.Original, parent(taken.Original), original, file.Size, file.ModTime),
	}
	if !byReference {
		if part.Content, err = readAll(ctx, part.Stream); err != nil {
			return nil, err
		}
		part.Stream = nil
		Decode(part, in.config.Charset, in.config.Logger)
	}
	in.update(func() { c.inFlight, c.reported = true, "" })
	var once sync.Once
	return &component.Delivery{
		ID: in.config.MessageID(taken.ID, file.Size), Parts: []*component.Message{part}, Reservation: memory,
		Settle: func(ctx context.Context, failure error) (err error) {
			once.Do(func() { err = in.settle(ctx, c, taken, failure) })
			return err
		},
	}, nil
}

// claim renames a file, and returns its new name. If the reply is lost, the next listing finds the claimed file.
func (in *inbox) claim(ctx context.Context, c *candidate) (string, error) {
	if err := component.HostFrom(ctx).Leads(); err != nil {
		return "", err
	}
	if err := in.markers.Claim(ctx, in.path(c.name)); err != nil {
		return "", err
	}
	claim := c.name + "." + RandomName() + ClaimSuffix
	if err := in.storage.Rename(ctx, in.path(c.name), in.path(claim), false); err != nil {
		if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w; for a read-only folder set after: keep", err)
		}
		return "", fmt.Errorf("claim: %w", err)
	}
	in.update(func() {
		in.forgetLocked(c)
		c.name = claim
		in.addLocked(c)
	})
	return in.path(claim), nil
}

func (in *inbox) settle(ctx context.Context, c *candidate, file Finished, failure error) error {
	if file.Unreadable = errors.Is(failure, ErrUnreadable); failure != nil && !file.Unreadable {
		in.update(func() {
			c.inFlight, c.suspect = false, c.suspect || isGone(failure)
			in.pauseLocked(c)
		})
		return nil
	}
	if in.config.Keep {
		in.memory.keep(file.ID, file.Relative)
		in.update(func() { c.inFlight, c.failures, c.keptAs, c.checked = false, 0, file.ID, time.Now() })
		return nil
	}
	err := in.finish(ctx, c, file)
	if err != nil {
		in.update(func() {
			c.inFlight, c.finished = false, &file
			in.pauseLocked(c)
		})
		return fmt.Errorf("acknowledge %s: %w", file.Original, err)
	}
	return nil
}

// finish deletes or archives a file, unless it has changed since it was read.
func (in *inbox) finish(ctx context.Context, c *candidate, file Finished) error {
	err := verify(ctx, in.storage, file.Entry)
	if err == nil && in.claims {
		err = in.markers.Release(ctx, file.Original)
	}
	if err == nil {
		err = in.disposal.Finish(ctx, file)
	}
	switch {
	case errors.Is(err, ErrChanged):
		in.config.Logger.Warn("file was changed after it was read, and will be delivered again as a new message", "path", file.Original)
		in.update(func() { c.inFlight, c.finished, c.failures, c.suspect, c.since = false, nil, 0, true, time.Now() })
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case !in.claims:
		in.markers.removeStale(ctx, file.Original)
	}
	in.update(func() { in.forgetLocked(c) })
	return nil
}

func (in *inbox) update(change func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	change()
}

func (in *inbox) pauseLocked(c *candidate) {
	c.failures++
	c.until = time.Now().Add(Pause(c.failures))
	signal(in.wake)
}

// postpone has a file tried again later, and logs each new reason.
func (in *inbox) postpone(ctx context.Context, c *candidate, reason error) {
	if ctx.Err() != nil {
		return
	}
	gone := isGone(reason) || errors.Is(reason, ErrChanged) || errors.Is(reason, fs.ErrNotExist)
	// If the server is down, the rest of the listing must not fail file by file, nor overtake this one when the server is back.
	if !gone {
		if err := probe(ctx, in.storage, in.at.Directory); err != nil {
			in.queue, in.worked, in.unbroken = in.queue[:1], true, false
			return
		}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.pauseLocked(c); gone {
		c.suspect, c.since = true, time.Now()
	} else if c.reported != reason.Error() {
		c.reported = reason.Error()
		in.config.Logger.Warn("file waits, and is tried again", "path", in.path(c.name), "reason", reason)
	}
}

// refuse logs a file that cannot be consumed, once for each version.
func (in *inbox) refuse(c *candidate, reason string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if c.reported != reason {
		c.reported = reason
		in.config.Logger.Error("file cannot be consumed, and is skipped until it changes", "path", in.path(c.name), "reason", reason)
	}
}

// begunFirst moves the files to the front whose messages an earlier master has begun, so that no later file overtakes them.
func (in *inbox) begunFirst(ctx context.Context, entries []Entry) []Entry {
	var begun, others []Entry
	for _, entry := range entries {
		file := entry
		if _, claimed := originalName(entry.Name); claimed { // the id has the exact time, which a listing may lack
			file, _ = in.storage.Stat(ctx, in.path(entry.Name)) // take reports a failure
		}
		if in.host.InFlight(in.config.MessageID(in.idOf(entry.Name, file), file.Size)) {
			begun = append(begun, entry)
		} else {
			others = append(others, entry)
		}
	}
	return append(begun, others...)
}
