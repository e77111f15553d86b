package fs

import (
	"context"
	"path/filepath"
	"time"
)

// writer says whether a process has a file open for writing.
type writer uint8

const (
	writerUnknown writer = iota
	writerGone
	writerThere
)

const (
	// firstLook is when a file that is being written is looked at again; each later look comes after twice the time, up to lastLook.
	firstLook = 5 * time.Millisecond
	lastLook  = 200 * time.Millisecond
	// restOfEmpty is how long an empty file without a writer must be unchanged. It may just have been created, and be opened next.
	restOfEmpty = 200 * time.Millisecond
)

// complete reports whether an unclaimed file may be taken. With markers it needs one. A marker that is older than the file may be that of the
// previous file, and is not enough.
func (s *scan) complete(ctx context.Context, entry string, known file, found info) bool {
	if s.config.TooYoung(time.Unix(0, found.modified)) {
		s.forget(entry)
		return false
	}
	if s.config.Marker == "" {
		return s.whole(entry, known, found)
	}
	marker, err := s.markers.Find(ctx, filepath.ToSlash(s.path(entry)))
	switch {
	case err != nil:
		s.postpone(entry, found, err)
	case marker.Name == "":
		s.forget(entry)
	default:
		return marker.ModTime.UnixNano() >= found.modified || s.whole(entry, known, found)
	}
	return false
}

// whole reports whether the writer of a file has closed it, or, where the system cannot report that, whether it has not changed for the
// quiet interval, as far as this scan has seen.
func (s *scan) whole(entry string, known file, found info) bool {
	if s.config.Quiet == 0 || known.state == paused && known.seen == found { // was whole before, and is as it was then
		return true
	}
	who, rest := writerUnknown, s.config.Quiet
	if s.config.Closed {
		who = findWriter(s.path(entry))
	}
	if who == writerGone {
		if found.size > 0 {
			return true
		}
		rest = min(rest, restOfEmpty)
	}
	same := known.state == settling && known.seen == found && who != writerThere
	if same && time.Since(known.since) >= rest {
		return true
	}
	s.update(entry, func(f *file) {
		now := time.Now()
		if !same {
			f.state, f.seen, f.since = settling, found, now
		}
		f.until = f.since.Add(rest)
		if s.config.Closed {
			f.pause = min(rest, lastLook, max(firstLook, 2*f.pause))
			f.until = now.Add(min(f.pause, f.until.Sub(now)))
		}
	})
	return false
}
