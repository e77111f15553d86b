package fs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
	"github.com/understudy-ha/understudy/plugins/component"
)

// offer claims a file, or takes one that is claimed, and returns it as a delivery, or nil if it cannot be delivered now.
func (s *scan) offer(ctx context.Context, entry string) *component.Delivery {
	known, claimed := s.known(entry), isClaimed(entry)
	if known.state == inFlight || known.state == paused && time.Now().Before(known.until) {
		return nil
	}
	if claimed && !s.config.Claims.take(s.path(entry), s) {
		s.forget(entry) // another consumer has taken it meanwhile
		return nil
	}
	if !claimed && s.waitsForEarlier(entry, known) {
		return nil
	}
	found, err := look(s.path(entry))
	switch {
	case errors.Is(err, fs.ErrNotExist) && claimed:
		// A master of an older build has just given it its name back. The next pass may be far away, and this message was in flight.
		s.forget(entry)
		back := strings.TrimSuffix(entry, claimSuffix)
		s.inherit(back)
		return s.offer(ctx, back)
	case errors.Is(err, fs.ErrNotExist):
		s.forget(entry) // another consumer was faster
	case known.state == refused && known.seen == found: // was reported; found is empty if it cannot be looked at
	case err != nil:
		s.refuse(entry, found, err)
	case !found.mode.IsRegular():
		s.refuse(entry, found, errors.New("is not a regular file"))
	case !claimed && !s.complete(ctx, entry, known, found): // nor reported as too large each time that it has grown
	case known.finishing != nil && known.seen.identity == found.identity:
		if err := s.finish(ctx, entry, *known.finishing, found); err != nil && known.loggedReason != err.Error() {
			s.update(entry, func(f *file) { f.loggedReason = err.Error() })
			s.config.Logger.Warn("file waits, and is tried again", "path", s.path(entry), "reason", err)
		}
	case found.size > s.config.MaxSize && s.config.TooLarge != "":
		s.moveAway(ctx, entry, found)
	case found.size > s.config.MaxSize && !s.config.ByReference(found.size):
		s.refuse(entry, found, s.tooLarge(found.size))
	case s.config.AwaitsUpgrade(found.size, s.host):
		s.postpone(entry, found, files.ErrMixedCluster)
	case claimed && known.failures > 0 && known.seen.identity != found.identity:
		// An operator may be correcting the file, and gets the same time as any other writer.
		back := s.giveBack(entry)
		s.update(back, func(f *file) {
			if f.failures = 0; back == entry {
				f.seen = found // it goes on as it is, as its name is taken
			}
			s.pauseLocked(f)
		})
	case claimed:
		return s.withMemory(ctx, entry, found, func() *component.Delivery { return s.deliver(entry, found, false) })
	default:
		return s.withMemory(ctx, entry, found, func() *component.Delivery { return s.claimAndDeliver(ctx, entry, found) })
	}
	return nil
}

func (s *scan) claimAndDeliver(ctx context.Context, entry string, found info) *component.Delivery {
	claim, ok := s.claim(ctx, entry, found)
	if !ok {
		return nil
	}
	found, err := look(s.path(claim))
	if err != nil { // it is taken up as a claimed file
		s.postpone(claim, found, err)
		return nil
	}
	return s.deliver(claim, found, true)
}

// waitsForEarlier reports whether an earlier file of the same name is claimed. The later one must not overtake it: the receiver may
// keep only the last.
func (s *scan) waitsForEarlier(entry string, known file) bool {
	name := originalName(entry)
	s.mu.Lock()
	ours, failing := s.claimed[name] > 0, false
	if ours {
		for claim, f := range s.files {
			failing = failing || f.failures > 0 && isClaimed(claim) && originalName(claim) == name
		}
	}
	waits := ours
	for claim := range s.strangers {
		waits = waits || originalName(claim) == name
	}
	s.mu.Unlock()
	reason := ""
	switch {
	case failing:
		reason = "an earlier file of this name is claimed, and its message fails: fix that, or remove the claimed file"
	case waits && !ours:
		reason = "an earlier file of this name is claimed by another consumer, or by one that has died; " +
			"it is recovered after orphan-after, or by the next consumer that opens the folder"
	}
	if reason != "" && known.loggedReason != reason {
		s.update(entry, func(f *file) { f.loggedReason = reason })
		s.config.Logger.Warn("file waits", "path", s.path(entry), "reason", reason)
	}
	return waits
}

// moveAway puts a file that is too large into the folder for such files, under an unused name.
func (s *scan) moveAway(ctx context.Context, entry string, found info) {
	path := s.path(entry)
	target := filepath.Join(s.config.TooLarge, filepath.Base(originalName(entry)))
	err := renameNew(path, target)
	if errors.Is(err, fs.ErrExist) {
		target += "-" + files.RandomName()
		err = renameNew(path, target)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if _, missing := look(path); missing != nil {
			s.forget(entry) // another consumer was faster
			return
		}
	}
	if errors.Is(err, errCrossDevice) {
		err = fmt.Errorf("too-large has to be on the same file system as directory: %w", err)
	}
	if err != nil {
		s.postpone(entry, found, fmt.Errorf("has %d bytes, max-size is %d, and cannot be moved away: %w", found.size, s.config.MaxSize, err))
		return
	}
	s.config.Logger.Warn("file was moved away, as it is too large", "path", path, "to", target,
		"bytes", found.size, "max-size", s.config.MaxSize)
	if original := filepath.ToSlash(s.path(originalName(entry))); s.markers.Claim(ctx, original) == nil {
		_ = s.markers.Release(ctx, original) // if it stays, it is older than the next file of this name
	}
	s.forget(entry)
}

// claim renames a file, so that it is this consumer's, and returns its new entry.
func (s *scan) claim(ctx context.Context, entry string, found info) (claim string, ok bool) {
	keepsID, err := s.keepsID(ctx, entry, found)
	if err == nil {
		err = s.markers.Claim(ctx, filepath.ToSlash(s.path(entry)))
	}
	if err != nil {
		if ctx.Err() == nil {
			s.postpone(entry, found, err)
		}
		return "", false
	}
	name := originalName(entry)
	claim, marked := entry+claimSuffix, claimedName(name, files.RandomName()[:12], &s.config.Filter, s.host.Format())
	err = renameNew(s.path(entry), s.path(claim))
	if err == nil && component.HostFrom(ctx).Leads() != nil {
		return "", false // The next master may work on the file by now. With another time or name it would be a second message.
	}
	if err == nil && marked != claim && !keepsID && !distinguish(s.path(claim), found) {
		if err = osfile.Rename(s.path(claim), s.path(marked)); err == nil { // nobody has a file of that name
			claim = marked
		}
	}
	if err == nil && s.config.Sync {
		if failed := durable.SyncFolder(filepath.Dir(s.path(claim))); failed != nil {
			s.config.Logger.Warn("a power cut may undo the claim of a file", "path", s.path(claim), "error", failed)
		}
	}
	switch {
	case err == nil:
		delete(s.inherited, entry)
		s.config.Claims.take(s.path(claim), s)
		s.mu.Lock()
		delete(s.files, entry)
		s.ownLocked(claim, &file{})
		s.mu.Unlock()
		return claim, true
	case errors.Is(err, fs.ErrNotExist):
		s.forget(entry)
	default:
		s.postpone(entry, found, err)
	}
	return "", false
}

// deliver reads a claimed file. fresh means that it has just been claimed, so no node has its message yet.
func (s *scan) deliver(entry string, found info, fresh bool) *component.Delivery {
	content, err := s.read(entry, found)
	switch {
	case err == nil:
		s.update(entry, func(f *file) { f.state, f.seen, f.loggedReason, f.finishing = inFlight, found, "", nil })
		s.done(entry)
		return s.delivery(entry, found, content)
	case errors.Is(err, fs.ErrNotExist):
		s.forget(entry)
		return nil
	}
	if fresh {
		entry = s.giveBack(entry)
	}
	if errors.Is(err, files.ErrChanged) { // it is taken anew when it has come to rest
		s.update(entry, s.pauseLocked)
		s.done(entry)
	} else {
		s.postpone(entry, found, err)
	}
	return nil
}

// read reads a claimed file. The memory it needs is what the file had when it was looked at.
func (s *scan) read(entry string, found info) ([]byte, error) {
	path := s.path(entry)
	file, err := osfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if s.config.ByReference(found.size) {
		return nil, nil
	}
	content := make([]byte, found.size)
	if _, err := io.ReadFull(file, content); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, files.ErrChanged
		}
		return nil, err
	}
	return content, unchanged(path, found)
}

// unchanged returns files.ErrChanged if a file does not look as it did.
func unchanged(path string, found info) error {
	after, err := look(path)
	if err == nil && after.identity != found.identity {
		return files.ErrChanged
	}
	return err
}

func (s *scan) delivery(entry string, found info, content []byte) *component.Delivery {
	name, claim, modified := originalName(entry), s.path(entry), time.Unix(0, found.modified)
	path := s.path(name)
	part := &component.Message{Content: content, Metadata: files.Metadata(path, filepath.Dir(path), filepath.ToSlash(name), found.size, modified)}
	part.Metadata["fs_mode"] = fmt.Sprintf("%04o", found.mode.Perm())
	if s.config.ByReference(found.size) {
		part.Stream = files.NewStream(path, found.size,
			func(_ context.Context, offset int64) (io.ReadCloser, error) { return openAt(claim, offset) },
			func(context.Context) error { return unchanged(claim, found) })
	} else {
		files.Decode(part, s.config.Charset, s.config.Logger)
	}
	done := files.Finished{
		Entry:    files.Entry{Name: filepath.ToSlash(claim), Size: found.size, ModTime: modified},
		Original: filepath.ToSlash(path), Relative: filepath.ToSlash(name), ID: found.messageID(strings.TrimSuffix(claim, claimSuffix)),
	}
	var once sync.Once
	return &component.Delivery{
		ID:    s.config.MessageID(done.ID, found.size),
		Parts: []*component.Message{part},
		Settle: func(ctx context.Context, failure error) (err error) {
			once.Do(func() { err = s.settle(ctx, entry, done, found, failure) })
			return wrap(s.config.Path, err)
		},
	}
}

// settle deletes or archives a file whose message is done. One whose message failed stays claimed. While settle runs, the file is still in
// flight, so nothing else touches it.
func (s *scan) settle(ctx context.Context, entry string, done files.Finished, found info, failure error) error {
	if done.Unreadable = errors.Is(failure, files.ErrUnreadable); failure == nil || done.Unreadable {
		return s.finish(ctx, entry, done, found)
	}
	s.update(entry, func(f *file) {
		f.failures++
		s.pauseLocked(f)
	})
	s.config.Claims.release(s.path(entry), s)
	return nil
}

func (s *scan) finish(ctx context.Context, entry string, done files.Finished, found info) error {
	path := s.path(entry)
	switch err := s.finishDone(ctx, done, found); {
	case err == nil:
		s.forget(entry)
	case errors.Is(err, files.ErrChanged):
		// To delete it would lose what was written.
		s.config.Logger.Warn("file was changed after it was read, and will be delivered again as a new message", "path", path)
		s.update(s.giveBack(entry), s.pauseLocked)
	case errors.Is(err, fs.ErrNotExist):
		s.config.Logger.Warn("file was gone before it was acknowledged", "path", path)
		s.forget(entry)
	default:
		s.update(entry, func(f *file) {
			f.failures++
			f.finishing = &done
			s.pauseLocked(f)
		})
		return fmt.Errorf("acknowledge: %w", err)
	}
	return nil
}

func (s *scan) finishUnchanged(ctx context.Context, done files.Finished, found info) error {
	if err := unchanged(filepath.FromSlash(done.Name), found); err != nil {
		return err
	}
	if err := s.markers.Release(ctx, done.Original); err != nil {
		return err
	}
	return s.disposal.Finish(ctx, done)
}

// giveBack gives a file its name back, and returns its entry. If the name is taken, or it cannot be done, the file stays claimed.
func (s *scan) giveBack(entry string) string {
	name := originalName(entry)
	err := renameNew(s.path(entry), s.path(name))
	if err == nil {
		s.forget(entry)
		return name
	}
	if !errors.Is(err, fs.ErrExist) {
		s.config.Logger.Warn("file cannot be given its name back", "path", s.path(entry), "error", err)
	}
	return entry
}

// postpone reports a file that cannot be had just now, once for each reason, and has it tried again later: that a disk is full
// or a process has too many open files says nothing of the file.
func (s *scan) postpone(entry string, found info, reason error) {
	var logged bool
	s.update(entry, func(f *file) {
		logged = f.loggedReason == reason.Error()
		f.seen, f.loggedReason = found, reason.Error()
		f.failures++
		s.pauseLocked(f)
	})
	if !logged {
		s.config.Logger.Warn("file waits, and is tried again", "path", s.path(entry), "reason", reason)
	}
	s.done(entry)
}

// refuse reports a file and leaves it alone until it changes.
func (s *scan) refuse(entry string, found info, reason error) {
	var skipped uint64
	s.update(entry, func(f *file) {
		f.state, f.seen = refused, found
		s.skipped++
		skipped = s.skipped
	})
	s.config.Logger.Error("file cannot be consumed, and is skipped until it changes",
		"path", s.path(entry), "reason", reason, "skipped", skipped)
	s.done(entry)
}
