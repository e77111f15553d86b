package fs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
)

// metaFileName is the name of the file that a message came from; the producer uses it too.
const metaFileName = "fs_name"

// metaCharset is the encoding that the text was in, if it was looked at.
const metaCharset = "charset"

// errChanged is the error for a file that is being written.
var errChanged = errors.New("changed while it was read")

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
	case !claimed && !s.whole(entry, known, found): // nor reported as too large each time that it has grown
	case found.size > s.config.MaxSize && s.config.TooLarge != "":
		s.moveAway(entry, found)
	case found.size > s.config.MaxSize:
		s.refuse(entry, found, s.tooLarge(found.size))
	case claimed && known.failures > 0 && known.seen.identity != found.identity:
		// An operator mends it, and gets the time that every writer has.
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
		reason = "an earlier file of this name is claimed, and its message fails: mend that, or remove the claimed file"
	case waits && !ours:
		reason = "an earlier file of this name is claimed by another consumer, or by one that has died; " +
			"it is taken up after orphan-after, or by whoever opens the folder next"
	}
	if reason != "" && known.loggedReason != reason {
		s.update(entry, func(f *file) { f.loggedReason = reason })
		s.config.Logger.Warn("file waits", "path", s.path(entry), "reason", reason)
	}
	return waits
}

// moveAway puts a file that is too large into the folder for such files, under a name that nobody has there.
func (s *scan) moveAway(entry string, found info) {
	path := s.path(entry)
	target := filepath.Join(s.config.TooLarge, filepath.Base(originalName(entry)))
	err := renameNew(path, target)
	if errors.Is(err, fs.ErrExist) {
		target += "-" + randomName()
		err = renameNew(path, target)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if _, missing := look(path); missing != nil {
			s.forget(entry) // another consumer was faster
			return
		}
	}
	if errors.Is(err, syscall.EXDEV) {
		err = fmt.Errorf("too-large has to be on the same file system as directory: %w", err)
	}
	if err != nil {
		s.postpone(entry, found, fmt.Errorf("has %d bytes, max-size is %d, and cannot be moved away: %w", found.size, s.config.MaxSize, err))
		return
	}
	s.config.Logger.Warn("file was moved away, as it is too large", "path", path, "to", target,
		"bytes", found.size, "max-size", s.config.MaxSize)
	s.forget(entry)
}

// claim renames a file, so that it is this consumer's, and returns its new entry.
func (s *scan) claim(ctx context.Context, entry string, found info) (claim string, ok bool) {
	keepsID, err := s.keepsID(ctx, entry, found)
	if err != nil {
		if ctx.Err() == nil {
			s.postpone(entry, found, err)
		}
		return "", false
	}
	name := originalName(entry)
	claim, marked := entry+claimSuffix, claimedName(name, randomName()[:12], &s.config.Filter, s.host.Format())
	err = renameNew(s.path(entry), s.path(claim))
	if err == nil && component.HostFrom(ctx).Leads() != nil {
		return "", false // The next master may work on the file by now. With another time or name it would be a second message.
	}
	if err == nil && marked != claim && !keepsID && !distinguish(s.path(claim), found) {
		if err = os.Rename(s.path(claim), s.path(marked)); err == nil { // nobody has a file of that name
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

// deliver reads a claimed file. fresh: it has just been claimed, so nobody knows of its message yet.
func (s *scan) deliver(entry string, found info, fresh bool) *component.Delivery {
	content, err := s.read(entry, found)
	switch {
	case err == nil:
		s.update(entry, func(f *file) { f.state, f.seen, f.loggedReason = inFlight, found, "" })
		s.done(entry)
		return s.delivery(entry, found, content)
	case errors.Is(err, fs.ErrNotExist):
		s.forget(entry)
		return nil
	}
	if fresh {
		entry = s.giveBack(entry)
	}
	if errors.Is(err, errChanged) { // it is taken anew when it has come to rest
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
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content := make([]byte, found.size)
	if _, err := io.ReadFull(file, content); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, errChanged
		}
		return nil, err
	}
	after, err := look(path)
	if err != nil {
		return nil, err
	}
	if after.identity != found.identity {
		return nil, errChanged
	}
	return content, nil
}

func (s *scan) delivery(entry string, found info, content []byte) *component.Delivery {
	name := originalName(entry)
	path := s.path(name)
	content, was := s.decode(path, content)
	part := component.NewMessage(content)
	if was != "" {
		part.Metadata[metaCharset] = was
	}
	part.Metadata[metaFileName] = filepath.Base(name)
	part.Metadata["fs_path"] = path
	part.Metadata["fs_dir"] = filepath.Dir(path)
	part.Metadata["fs_rel_path"] = filepath.ToSlash(name)
	part.Metadata["fs_rel_dir"] = filepath.ToSlash(filepath.Dir(name))
	part.Metadata["fs_mode"] = fmt.Sprintf("%04o", found.mode.Perm())
	part.Metadata["fs_size"] = strconv.FormatInt(found.size, 10)
	part.Metadata["fs_mod_time"] = time.Unix(0, found.modified).UTC().Format(time.RFC3339Nano)
	var once sync.Once
	return &component.Delivery{
		ID:    found.messageID(strings.TrimSuffix(s.path(entry), claimSuffix)),
		Parts: []*component.Message{part},
		Settle: func(_ context.Context, failure error) (err error) {
			once.Do(func() { err = s.settle(entry, found, failure) })
			return wrap(s.config.Path, err)
		},
	}
}

// decode turns a text into UTF-8 if that is asked for. What cannot be read stays as it is, and the step that reads it says so.
func (s *scan) decode(path string, content []byte) (text []byte, was string) {
	if s.config.Charset == nil {
		return content, ""
	}
	text, was, err := s.config.Charset.Decode(content)
	if err != nil {
		s.config.Logger.Warn("file is not in the charset, and stays as it is", "path", path, "reason", err)
		return content, ""
	}
	return text, was
}

// settle deletes a file whose message is done. One whose message failed stays claimed. While it works the file is still in flight, so
// nobody else touches it.
func (s *scan) settle(entry string, found info, failure error) error {
	if failure != nil {
		s.update(entry, func(f *file) {
			f.failures++
			s.pauseLocked(f)
		})
		s.config.Claims.release(s.path(entry), s)
		return nil //nolint:nilerr // The failure is what has been settled.
	}
	path := s.path(entry)
	switch err := removeDone(path, found); {
	case err == nil:
		s.forget(entry)
	case errors.Is(err, errChanged):
		// To delete it would lose what was written.
		s.config.Logger.Warn("file was changed after it was read, and will be delivered again as a new message", "path", path)
		s.update(s.giveBack(entry), s.pauseLocked)
	case errors.Is(err, fs.ErrNotExist):
		s.config.Logger.Warn("file was gone before it was acknowledged", "path", path)
		s.forget(entry)
	default:
		// It is delivered again from there, with an id that is known to be done.
		s.update(entry, func(f *file) {
			f.failures++
			s.pauseLocked(f)
		})
		return fmt.Errorf("acknowledge: %w", err)
	}
	return nil
}

func removeUnchanged(path string, found info) error {
	after, err := look(path)
	if err != nil {
		return err
	}
	if after.identity != found.identity {
		return errChanged
	}
	return os.Remove(path)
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
