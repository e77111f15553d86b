package fs

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// state is the reason why a file is not simply waiting to be claimed.
type state uint8

const (
	// inFlight: delivered, and not settled.
	inFlight state = iota + 1
	// paused: not to be delivered before a time.
	paused
	// settling: changed lately.
	settling
	// refused: reported, and not looked at again until it changes.
	refused
)

// file is what the scan remembers of a file. It is forgotten when the file has gone.
type file struct {
	state state
	// seen is the file's identity when it was last found settling or refused, or was delivered; since is the time of that.
	seen  info
	since time.Time
	// until is when a pause ends, or a settling file is looked at again, after pause; failures is how often it failed in a row.
	until    time.Time
	pause    time.Duration
	failures int
	// finishing is set if its messages are done, but it could not be deleted or archived.
	finishing *files.Finished
	// loggedReason is the reason for its waiting that was logged.
	loggedReason string
	// pass is the last scan in which the file was seen.
	pass uint64
}

// scan is a consumer between Open and Close. next is called from one goroutine, settle from any.
//
// It passes through the folder again and again. A file is known by its entry: its present path below the folder.
type scan struct {
	config    ConsumerConfig
	rescanned chan struct{}
	// watch is nil if there are no file system notifications.
	watch *watch
	// disposal is nil for a scan that only lists.
	disposal *files.Disposal
	markers  files.Markers
	// wake interrupts the wait for the next pass.
	wake chan struct{}
	// forms and history are those of the context of Consumer.Open; for afterReleased see followsReleased.
	host          component.Host
	afterReleased bool

	// listing guards walk against Close, which may come while next is still returning.
	listing sync.Mutex
	walk    *walk // the rest of this pass, nil if it is whole; only next's goroutine sets it

	// Only next's goroutine uses these.
	queue  []string // entries of this pass that were not looked at
	worked bool     // this pass had something to deliver
	due    time.Time
	// subTrouble is the error of listing the subfolders. strangers are claimed files that belong to no consumer of this process.
	subTrouble map[string]string
	strangers  map[string]stranger
	leftovers  leftovers
	// inherited are the entries that inherit has noted, until they are claimed.
	inherited map[string]struct{}

	mu      sync.Mutex
	files   map[string]*file    // guarded by mu
	claimed map[string]int      // guarded by mu: how many of our claimed files had a name
	waiting map[string]struct{} // guarded by mu: what rescanned waits for, then nil; "" is the first pass itself
	pass    uint64              // guarded by mu: the number of this pass
	skipped uint64              // guarded by mu: files refused so far
	trouble error               // guarded by mu: what the last listing failed with
}

// stranger is a claimed file that may belong to another consumer, or be abandoned.
type stranger struct {
	seen  info
	since time.Time
	pass  uint64
}

func newScan(config ConsumerConfig) *scan {
	return &scan{
		config: config, rescanned: make(chan struct{}), wake: make(chan struct{}, 1), files: map[string]*file{},
		claimed: map[string]int{}, strangers: map[string]stranger{}, waiting: map[string]struct{}{"": {}},
		inherited: map[string]struct{}{},
		markers:   files.Markers{Storage: &storage{root: filepath.FromSlash(config.Archive.Directory), sync: true}, Suffix: config.Marker},
	}
}

func (s *scan) path(entry string) string { return filepath.Join(s.config.Directory, entry) }

// next waits for a file that can be delivered. A pass is worked through before the next begins, which happens at once while there is
// work, else after the poll interval.
func (s *scan) next(ctx context.Context) (*component.Delivery, error) {
	for {
		for len(s.queue) > 0 || s.walk != nil {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			if s.walk != nil && (s.worked || len(s.queue) == 0) { // the first message does not wait for the rest
				s.report(s.readOn())
				continue
			}
			// This process may have been frozen since the engine checked the gate. A file that is claimed now would make the next master
			// wait for OrphanAfter.
			if err := component.HostFrom(ctx).Leads(); err != nil {
				return nil, err
			}
			entry := s.queue[0]
			s.queue = s.queue[1:]
			if delivery := s.offer(ctx, entry); delivery != nil {
				s.worked = true
				return delivery, nil
			}
		}
		if !s.worked {
			if err := s.wait(ctx); err != nil {
				return nil, err
			}
		}
		s.worked = false
		s.report(s.begin())
	}
}

// report records the result of the last listing, and logs it if it has changed.
func (s *scan) report(err error) {
	s.mu.Lock()
	known := s.trouble
	s.trouble = err
	s.mu.Unlock()
	switch {
	case err == nil && known != nil:
		s.config.Logger.Info("folder can be listed again", "path", s.config.Directory)
	case err != nil && (known == nil || known.Error() != err.Error()):
		s.config.Logger.Error("folder cannot be listed, and is tried again", "path", s.config.Directory, "error", err)
	}
}

// wait returns when the next pass is due, or the pause of a file has ended, if it could be looked at then.
func (s *scan) wait(ctx context.Context) error {
	for {
		s.mu.Lock()
		until := s.due
		for _, f := range s.files {
			if s.trouble == nil && (f.state == paused || f.state == settling) && f.until.Before(until) {
				until = f.until
			}
		}
		s.mu.Unlock()
		pause := time.Until(until)
		if pause <= 0 {
			return ctx.Err()
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		case <-timer.C:
			return nil
		case <-s.watch.changes():
			timer.Stop()
			return nil
		case <-s.wake:
			timer.Stop()
		}
	}
}

// begin starts a pass.
func (s *scan) begin() error {
	s.due = time.Now().Add(s.config.Poll)
	s.listing.Lock()
	walk, err := s.newWalk()
	s.walk = walk
	s.listing.Unlock()
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.pass++
	s.mu.Unlock()
	return s.readOn()
}

// readOn reads the next piece of the folder into the queue: claimed files first, the others in their order, which holds within a piece.
// What the queue has no room for is left to the next pass.
func (s *scan) readOn() error {
	s.listing.Lock()
	entries, whole, err := s.walk.next()
	if whole || err != nil {
		s.walk = nil
	}
	s.listing.Unlock()
	if err != nil {
		return err
	}
	claimed, free := s.sort(entries)
	if len(s.queue) >= pieceSize {
		free = nil
	}
	if s.inOrder(free); s.pass == 1 {
		claimed = s.begunFirst(claimed)
	}
	s.queue = slices.Concat(claimed, s.queue, free)
	if whole {
		s.end()
	}
	return nil
}

// sort separates this consumer's claimed files from unclaimed ones.
func (s *scan) sort(entries []string) (claimed, free []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, entry := range entries {
		name := originalName(entry)
		if s.config.hides(name) {
			continue
		}
		if !s.config.Filter.Matches(name) {
			s.leftovers.note(s, entry)
			continue
		}
		known := s.files[entry]
		switch {
		case isClaimed(entry) && known == nil && !s.takeUpLocked(entry):
			continue // another consumer is working on it
		case isClaimed(entry):
			known = s.files[entry]
			claimed = append(claimed, entry)
		default:
			s.inherit(entry)
			free = append(free, entry)
		}
		if known != nil {
			known.pass = s.pass
		}
	}
	return claimed, free
}

// end forgets files that have gone.
func (s *scan) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for entry, known := range s.files {
		if known.state != inFlight && known.pass != s.pass {
			s.forgetLocked(entry)
		}
	}
	for entry, found := range s.strangers {
		if found.pass != s.pass {
			delete(s.strangers, entry)
		}
	}
	s.leftovers.report(s)
	s.doneLocked("")
}

// takeUpLocked recovers a claimed file that a dead process has left. That applies to every claimed file present when the consumer opens,
// and later to one that has long been unchanged: an old master may claim a file just after the next master's first scan.
func (s *scan) takeUpLocked(entry string) bool {
	path := s.path(entry)
	switch _, first := s.waiting[""]; {
	case s.config.Claims.standing(path, s) == taken:
		return false
	case s.config.Claims.standing(path, s) == offered:
	case first:
		s.waiting[entry] = struct{}{}
		s.config.Logger.Info("recovering a file that was claimed but not finished", "path", path)
	case !s.abandonedLocked(entry):
		return false
	}
	if !s.config.Claims.take(path, s) {
		return false
	}
	delete(s.strangers, entry)
	s.ownLocked(entry, &file{state: paused})
	return true
}

// abandonedLocked reports whether a claimed file has been unchanged for OrphanAfter.
func (s *scan) abandonedLocked(entry string) bool {
	found, err := look(s.path(entry))
	if err != nil {
		return false
	}
	known, was := s.strangers[entry]
	if !was || known.seen != found {
		known = stranger{seen: found, since: time.Now()}
	}
	known.pass = s.pass
	s.strangers[entry] = known
	if s.config.OrphanAfter <= 0 || time.Since(known.since) < s.config.OrphanAfter {
		return false
	}
	s.config.Logger.Warn("file is recovered: its claim has been abandoned for too long", "path", s.path(entry), "orphan-after", s.config.OrphanAfter)
	return true
}

// hides reports whether a path has no name, or a hidden one.
func (c *ConsumerConfig) hides(name string) bool {
	return name == "" || strings.HasSuffix(name, string(filepath.Separator)) || c.Filter.Hides(filepath.Base(name))
}

// takes reports whether a path is that of a file which this consumer takes.
func (s *scan) takes(path string) bool {
	name, err := filepath.Rel(s.config.Directory, path)
	if err != nil || !filepath.IsLocal(name) || !s.config.Recursive && name != filepath.Base(name) {
		return false
	}
	return !s.config.hides(name) && s.config.Filter.Matches(name)
}

// inOrder sorts entries, which come sorted by name.
func (s *scan) inOrder(entries []string) {
	if s.config.Order == files.OrderTime || s.config.Order == files.OrderSize {
		keys := make(map[string]int64, len(entries))
		for _, entry := range entries {
			found, err := look(s.path(entry))
			switch {
			case err != nil:
			case s.config.Order == files.OrderTime:
				keys[entry] = found.modified
			default:
				keys[entry] = found.size
			}
		}
		slices.SortStableFunc(entries, func(a, b string) int { return cmp.Compare(keys[a], keys[b]) })
	}
	if s.config.Descending {
		slices.Reverse(entries)
	}
}

// known returns a copy of what is remembered of a file.
func (s *scan) known(entry string) file {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.files[entry]; f != nil {
		return *f
	}
	return file{}
}

// update changes what is remembered of a file, with mu locked.
func (s *scan) update(entry string, change func(*file)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[entry]
	if f == nil {
		f = &file{pass: s.pass}
		s.files[entry] = f
	}
	change(f)
}

// pauseLocked keeps a file back for a while, so that it does not hold up others.
func (s *scan) pauseLocked(f *file) {
	f.state, f.until = paused, time.Now().Add(files.Pause(f.failures))
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// ownLocked records that this consumer has claimed a file.
func (s *scan) ownLocked(entry string, f *file) {
	f.pass = s.pass
	s.files[entry] = f
	s.claimed[originalName(entry)]++
}

// forget removes the state of a file that no longer exists.
func (s *scan) forget(entry string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetLocked(entry)
}

func (s *scan) forgetLocked(entry string) {
	if _, known := s.files[entry]; known && isClaimed(entry) {
		s.config.Claims.forget(s.path(entry), s)
		name := originalName(entry)
		if s.claimed[name]--; s.claimed[name] <= 0 {
			delete(s.claimed, name)
		}
	}
	delete(s.files, entry)
	s.doneLocked(entry)
}

// done records that rescanned no longer has to wait for a file.
func (s *scan) done(entry string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.doneLocked(entry)
}

func (s *scan) doneLocked(entry string) {
	if s.waiting == nil {
		return
	}
	delete(s.waiting, entry)
	if len(s.waiting) == 0 {
		s.waiting = nil
		close(s.rescanned)
	}
}
