package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// ClaimSuffix ends the names of claimed files.
const ClaimSuffix = ".wip"

var claimMark = regexp.MustCompile(`\.[0-9a-f]{16}\.wip$`)

// originalName returns the name that a file had before its claim.
func originalName(name string) (original string, claimed bool) {
	if !strings.HasSuffix(name, ClaimSuffix) {
		return name, false
	}
	original = claimMark.ReplaceAllString(name, "")
	return original, original != name
}

// inbox decides which file is next. It lists the folder, works through that listing, and lists again. next is called from one goroutine.
type inbox struct {
	*site
	storage  Storage
	config   *ConsumerConfig
	host     component.Host
	markers  Markers
	disposal *Disposal
	// memory is nil unless files are kept or read as records.
	memory *Memory
	// claims is set if files are renamed before they are read.
	claims    bool
	rescanned chan struct{}
	// wake interrupts the wait for the next listing.
	wake chan struct{}

	// Only next's goroutine uses these.
	queue []*candidate
	// listings counts those that have succeeded. due is the time of the next, and rested the earliest time for it while there is no work,
	// so that listing a large folder does not take all the time.
	listings    int
	due, rested time.Time
	// firstListed is the time of the first listing.
	firstListed time.Time
	// worked is set if the present listing had something to deliver, and unbroken while no outage has cut it short. isRescanned is set
	// once rescanned is closed.
	worked, unbroken, isRescanned bool

	mu sync.Mutex
	// files are those of the last listing that are not done, and those in flight, by their names. Guarded by mu, as are their fields.
	files map[string]*candidate
	// claimed counts the claimed ones among them by their original names.
	claimed map[string]int
}

// candidate is a file in the folder.
type candidate struct {
	// name is its present path below the folder.
	name string
	// listed is how it was last listed, and since when it has been like that.
	listed Entry
	since  time.Time
	// listing is the number of the last listing that had it.
	listing int
	// inFlight is set from its delivery until it is settled.
	inFlight bool
	// suspect is set for a claimed file that has changed: it must be quiet again.
	suspect bool
	// until is when a pause ends, and failures how often in a row the file has failed. reported is the reason that was logged last.
	until    time.Time
	failures int
	reported string
	// finished is set if its messages are done, but it could not be deleted or archived.
	finished *Finished
	// keptAs is the id under which it is remembered, if that does not follow from listed. It was confirmed at checked.
	keptAs  string
	checked time.Time
}

func newInbox(at *site, config *ConsumerConfig, host component.Host) *inbox {
	storage := at.at.Storage
	return &inbox{
		site: at, storage: storage, config: config, host: host, markers: Markers{storage, config.Marker},
		claims:    storage.Features().Rename && !config.Keep,
		rescanned: make(chan struct{}), wake: make(chan struct{}, 1), files: map[string]*candidate{}, claimed: map[string]int{},
	}
}

func (in *inbox) path(name string) string { return join(in.at.Directory, name) }

// idOf returns the id of a file. Several workflows may read the same file in place, so that id has the consumer in it.
func (in *inbox) idOf(name string, file Entry) string {
	owner := in.config.Path
	if _, claimed := originalName(name); claimed {
		owner = ""
	}
	return digest(owner, name, strconv.FormatInt(file.Size, 10), strconv.FormatInt(file.ModTime.UnixNano(), 10), file.Version)
}

// next waits for a file that can be delivered.
func (in *inbox) next(ctx context.Context) (*component.Delivery, error) {
	for {
		for len(in.queue) > 0 {
			if err := errors.Join(ctx.Err(), component.HostFrom(ctx).Leads()); err != nil {
				return nil, err
			}
			delivery := in.take(ctx, in.queue[0])
			if delivery == nil && ctx.Err() != nil {
				return nil, ctx.Err()
			}
			if in.queue = in.queue[1:]; delivery != nil {
				in.worked = true
				return delivery, nil
			}
		}
		if in.unbroken && !in.isRescanned && !in.awaitsStream() {
			in.isRescanned = true
			close(in.rescanned)
		}
		if !in.worked || in.config.Keep {
			if err := in.wait(ctx); err != nil {
				return nil, err
			}
		}
		in.worked = false
		if err := in.list(ctx); ctx.Err() != nil {
			return nil, ctx.Err()
		} else if before := in.report(err); err == nil && before != nil {
			in.config.Logger.Info("folder can be listed again", "path", in.at.address(in.at.Directory))
		} else if err != nil && (before == nil || before.Error() != err.Error()) {
			in.config.Logger.Error("folder cannot be listed, and is tried again", "path", in.at.address(in.at.Directory), "error", err)
		}
	}
}

// awaitsStream reports whether a file of the first listing is still in its quiet time, and is to be streamed. An earlier master may have
// begun it, and the mirror cannot replace it.
func (in *inbox) awaitsStream() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, c := range in.files {
		if in.config.streams(c.listed.Size) && c.failures == 0 && !c.until.IsZero() && c.since.Equal(in.firstListed) {
			return true
		}
	}
	return false
}

// wait returns when the next listing is due, or the pause of a file has ended.
func (in *inbox) wait(ctx context.Context) error {
	for {
		until := in.due
		if in.Unconnected() == nil {
			in.mu.Lock()
			for _, c := range in.files {
				if !c.inFlight && !c.until.IsZero() && c.until.Before(until) {
					until = c.until
				}
			}
			in.mu.Unlock()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(max(time.Until(until), time.Until(in.rested))):
			return nil
		case <-in.wake:
		}
	}
}

// walk calls visit with each file below dir that is not hidden, under its path below the consumer's folder. A subfolder that cannot be
// listed does not keep the others from being visited; its error is partial.
func (in *inbox) walk(ctx context.Context, visit func(Entry)) (partial, err error) {
	for dirs := []string{"."}; len(dirs) > 0; dirs = dirs[1:] {
		dir := dirs[0]
		err := in.storage.List(ctx, in.path(dir), func(entry Entry) error {
			if entry.Name == "" || entry.Dir && hidden(entry.Name) || in.config.Filter.Hides(entry.Name) || strings.Contains(entry.Name, "/") {
				return nil
			}
			if entry.Name = path.Join(dir, entry.Name); !entry.Dir {
				visit(entry)
			} else if in.config.Recursive {
				dirs = append(dirs, entry.Name)
			}
			return nil
		})
		switch {
		case err == nil:
		case dir == "." || ctx.Err() != nil:
			return nil, err
		case !errors.Is(err, fs.ErrNotExist):
			partial = fmt.Errorf("subfolder %s: %w", dir, err)
		}
	}
	return partial, nil
}

func isClaimed(name string) bool {
	_, claimed := originalName(name)
	return claimed
}

// wants reports whether a listed file is for this consumer.
func (in *inbox) wants(name string) bool {
	original, claimed := originalName(name)
	return !strings.HasSuffix(original, ClaimSuffix) && (in.claims || !claimed) && in.config.Filter.Matches(original)
}

// list fills the queue with the files that are ready.
func (in *inbox) list(ctx context.Context) error {
	began := time.Now()
	defer func() {
		now := time.Now()
		in.due, in.rested = now.Add(in.config.Poll), now.Add(4*min(now.Sub(began), 5*time.Second))
	}()
	if in.listings == 0 || in.Unconnected() != nil {
		if err := in.ensure(ctx); err != nil {
			return err
		}
	}
	var found []Entry
	markers, names := map[string]Entry{}, map[uint64]uint64{}
	partial, err := in.walk(ctx, func(entry Entry) {
		if name, is := strings.CutSuffix(strings.TrimSuffix(entry.Name, ClaimSuffix), in.config.Marker); is && in.config.Marker != "" {
			if other, twice := markers[name]; !twice || other.ModTime.Before(entry.ModTime) {
				markers[name] = entry
			}
		}
		if in.config.Keep {
			if id := in.idOf(entry.Name, entry); in.memory.isKept(id) {
				names[hash64(entry.Name)] = hash64(id)
				return
			}
			names[hash64(entry.Name)] = 0
		}
		if in.wants(entry.Name) {
			found = append(found, entry)
		}
	})
	if err != nil {
		return fmt.Errorf("list folder: %w", err)
	}
	if in.sort(found); in.listings == 0 {
		found = in.begunFirst(ctx, found)
	}
	in.enqueue(found, markers, names, began)
	if in.config.Keep && partial == nil {
		in.memory.prune(names)
	}
	return partial
}

// sort puts claimed files first, and the others in their order.
func (in *inbox) sort(entries []Entry) {
	slices.SortFunc(entries, func(a, b Entry) int {
		if first, second := strings.HasSuffix(a.Name, ClaimSuffix), strings.HasSuffix(b.Name, ClaimSuffix); first != second {
			if first {
				return -1
			}
			return 1
		}
		order := 0
		switch in.config.Order {
		case OrderTime:
			order = a.ModTime.Compare(b.ModTime)
		case OrderSize:
			order = cmp.Compare(a.Size, b.Size)
		case OrderName:
		}
		if order = cmp.Or(order, cmp.Compare(a.Name, b.Name)); in.config.Descending {
			return -order
		}
		return order
	})
}

// coarsestTime is the resolution of the times in the coarsest listing, with a margin.
const coarsestTime = 2 * time.Minute

// enqueue records a listing that began at a time. names is for Memory.prune.
func (in *inbox) enqueue(found []Entry, markers map[string]Entry, names map[uint64]uint64, began time.Time) {
	recovered := in.Unconnected() != nil
	in.mu.Lock()
	defer in.mu.Unlock()
	in.listings, in.unbroken = in.listings+1, true
	now := time.Now()
	if in.listings == 1 {
		in.firstListed = now
	}
	for _, entry := range found {
		c := in.files[entry.Name]
		if c == nil {
			c = &candidate{name: entry.Name, listed: entry, since: now}
			in.addLocked(c)
		}
		if c.listing = in.listings; c.inFlight {
			continue
		}
		if !sameVersion(c.listed, entry) {
			c.listed, c.since, c.until, c.keptAs, c.reported = entry, now, time.Time{}, "", ""
		}
		if c.keptAs != "" {
			if names[hash64(c.name)] = hash64(c.keptAs); c.checked.Sub(c.since) > coarsestTime || now.Sub(c.since) <= coarsestTime {
				continue
			}
		}
		if c.failures > 0 && now.Before(c.until) && !recovered { // after an outage the files keep their order
			continue
		}
		quiet, ready := in.quietFor(c, markers)
		switch c.until = (time.Time{}); {
		case !ready:
		case in.config.TooYoung(c.listed.ModTime) && !isClaimed(c.name):
		case quiet > 0 && began.Sub(c.since) < quiet:
			c.until = c.since.Add(quiet)
		default:
			in.queue = append(in.queue, c)
		}
	}
	for _, c := range in.files {
		if !c.inFlight && c.listing != in.listings {
			in.forgetLocked(c)
		}
	}
}

// quietFor returns how long a file must have been unchanged. ready is false if it lacks its marker.
func (in *inbox) quietFor(c *candidate, markers map[string]Entry) (quiet time.Duration, ready bool) {
	if _, claimed := originalName(c.name); claimed && !c.suspect {
		return 0, true
	} else if quiet = in.config.Quiet; in.config.Marker != "" && !claimed {
		marker, found := markers[c.name]
		if !found {
			return 0, false
		}
		if !marker.ModTime.Before(c.listed.ModTime) { // an older one may be that of the previous file
			quiet = 0
		}
	}
	if in.claims {
		return quiet, true
	}
	if id := in.idOf(c.name, c.listed); in.host.InFlight(in.config.MessageID(id, c.listed.Size)) {
		return 0, true
	}
	// Within this time the file could be written again, also after it has been deleted, and get the same id.
	return max(quiet, in.storage.Features().TimeStep), true
}

func (in *inbox) addLocked(c *candidate) {
	in.files[c.name] = c
	if original, claimed := originalName(c.name); claimed {
		in.claimed[original]++
	}
}

func (in *inbox) forgetLocked(c *candidate) {
	if in.files[c.name] != c {
		return
	}
	delete(in.files, c.name)
	if original, claimed := originalName(c.name); claimed {
		if in.claimed[original]--; in.claimed[original] == 0 {
			delete(in.claimed, original)
		}
	}
}

// waiting lists the files that wait, for the Gauge.
func (in *inbox) waiting(ctx context.Context, visit func(string, func() time.Time)) error {
	_, err := in.walk(ctx, func(entry Entry) {
		if !in.wants(entry.Name) || in.config.Keep && in.memory.isKept(in.idOf(entry.Name, entry)) {
			return
		}
		in.mu.Lock()
		c := in.files[entry.Name]
		taken := c != nil && (c.inFlight || c.keptAs != "")
		in.mu.Unlock()
		if !taken {
			visit(entry.Name, func() time.Time { return entry.ModTime })
		}
	})
	return err
}
