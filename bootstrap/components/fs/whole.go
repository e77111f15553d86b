package fs

import "time"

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
	// restOfEmpty is how long an empty file that nobody writes to has to rest: it may just have been made, and be opened next.
	restOfEmpty = 200 * time.Millisecond
)

// whole reports whether the writer of a file has closed it, or, where nobody knows that, whether it has not changed for the quiet
// interval, as far as this scan has seen.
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
