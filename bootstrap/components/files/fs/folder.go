package fs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// inboxStorage is the storage of a consumer that claims files. It lists only names, which is several times faster, and Stat returns what
// ids are made of.
type inboxStorage struct{ *storage }

func (inboxStorage) List(ctx context.Context, dir string, visit func(files.Entry) error) error {
	return list(ctx, dir, (*os.File).ReadDir, func(entry fs.DirEntry) error { return visit(files.Entry{Name: entry.Name(), Dir: entry.IsDir()}) })
}

func (inboxStorage) Stat(_ context.Context, name string) (files.Entry, error) {
	found, err := look(filepath.FromSlash(name))
	if err != nil {
		return files.Entry{}, err
	}
	return files.Entry{
		Name: name, Irregular: !found.mode.IsRegular(), Size: found.size, ModTime: time.Unix(0, found.modified),
		Inode: found.inode, Born: found.born, Mode: found.mode.Perm(),
	}, nil
}

// folder implements files.Folder for a consumer between Open and Close. The methods for claims are in claim.go.
type folder struct {
	config *ConsumerConfig
	host   component.Host
	// watch is nil if there are no file system notifications.
	watch     *watch
	leftovers leftovers
	// returnable counts down the listings that may find a file which a master of version 0.1.0 has returned, and returned has those
	// files until they are claimed; see keepsID.
	returnable int
	returned   map[string]bool
}

func openFolder(config *ConsumerConfig, host component.Host) *folder {
	f := &folder{config: config, host: host, returned: map[string]bool{}}
	if host.Format() == component.FormatInitial {
		f.returnable = 3 // two listings, because the first can miss a file that is being renamed
	}
	if config.Watch {
		f.watch = newWatch(config.Watcher, config.Logger)
	}
	config.Claims.open(f)
	return f
}

func (f *folder) Close() error {
	f.config.Claims.close(f)
	return f.watch.close()
}

func (f *folder) path(name string) string { return filepath.Join(f.config.Directory, name) }

func (f *folder) Changes() <-chan struct{} { return f.watch.changes() }

func (f *folder) List(ctx context.Context, visit func(files.Entry)) (partial, err error) {
	f.returnable = max(0, f.returnable-1)
	visited := map[string]bool{}
	partial, err = files.Walk(ctx, f.config.location(), &f.config.ConsumerConfig, func(dir string) {
		visited[f.path(dir)] = true
		f.watch.add(f.path(dir)) // before it is read, so that no file is missed
	}, func(entry files.Entry) bool {
		if !f.config.Filter.Matches(originalName(entry.Name)) {
			f.leftovers.note(f, entry.Name)
			return true
		}
		if f.returnable > 0 && !files.IsClaimed(entry.Name) {
			f.returned[entry.Name] = true
		}
		visit(entry)
		return true
	})
	if f.leftovers.report(f); err == nil && f.config.Recursive {
		f.watch.forget(func(dir string) bool { return visited[dir] })
	}
	return partial, err
}

func (f *folder) Metadata(original string, file files.Entry) map[string]any {
	path := f.path(original)
	metadata := files.Metadata(path, filepath.Dir(path), original, file.Size, file.ModTime)
	metadata["fs_mode"] = fmt.Sprintf("%04o", file.Mode)
	return metadata
}

// writer says whether a process has a file open for writing.
type writer uint8

const (
	writerUnknown writer = iota
	writerGone
	writerThere
)

const (
	// A file that is being written is checked again after as long as it has been there, within these bounds.
	firstCheck, lastCheck = 5 * time.Millisecond, 200 * time.Millisecond
	// quietOfEmpty is how long an empty file without a writer must be unchanged. It may just have been created, and be opened next.
	quietOfEmpty = 200 * time.Millisecond
)

// Incomplete waits until the writer has closed a file or, where the system cannot report that, for the quiet time.
func (f *folder) Incomplete(name string, file files.Entry, unchanged, age time.Duration) time.Duration {
	quiet := f.config.Quiet
	if quiet == 0 || !f.config.Closed {
		return max(0, quiet-unchanged)
	}
	soon := min(max(age, firstCheck), lastCheck)
	switch who := findWriter(f.path(name)); {
	case who == writerThere:
		return soon
	case who == writerGone && file.Size > 0:
		return 0
	case who == writerGone:
		quiet = min(quiet, quietOfEmpty)
	}
	return min(soon, max(0, quiet-unchanged))
}

// TooLarge moves a file to the folder too-large, under an unused name, or names the remedies that would work.
func (f *folder) TooLarge(name string, size int64) error {
	problem := fmt.Sprintf("has %d bytes, max-size is %d", size, f.config.MaxSize)
	switch limit := f.config.MaxMirrored; {
	case f.config.TooLarge != "":
	case limit > 0 && size > limit:
		return files.Refusal(fmt.Sprintf("%s, and the mirror takes at most %d: split it, or move it away, or set too-large", problem, limit))
	default:
		return files.Refusal(problem + ": move it away, or raise max-size, or set too-large")
	}
	path, target := f.path(name), filepath.Join(f.config.TooLarge, filepath.Base(originalName(name)))
	err := renameNew(path, target)
	if errors.Is(err, fs.ErrExist) {
		target += "-" + files.RandomName()
		err = renameNew(path, target)
	}
	if err == nil {
		f.config.Logger.Warn("file was moved away, as it is too large", "path", path, "to", target, "bytes", size, "max-size", f.config.MaxSize)
		return nil
	}
	if _, missing := look(path); missing != nil {
		return missing
	}
	if errors.Is(err, errCrossDevice) {
		err = fmt.Errorf("too-large has to be on the same file system as directory: %w", err)
	}
	return fmt.Errorf("%s, and cannot be moved away: %w", problem, withoutNotExist(err))
}

// leftovers counts the files that stay in the folder because no filter takes them, and has them reported: a filter that was mistyped takes
// nothing, and the cause would otherwise be invisible.
type leftovers struct {
	count   int
	example string
	since   time.Time
	// loggedCount is the count that was reported last.
	loggedCount int
}

// leftoverAfter lets all consumers of the adapter open first.
const leftoverAfter = time.Second

// note counts a file that the filter does not take, unless it is excluded, or for another consumer.
func (l *leftovers) note(f *folder, entry string) {
	if files.IsClaimed(entry) || f.config.Filter.Excludes(entry) || f.config.Claims.wanted(f.path(entry), f) {
		return
	}
	if l.count++; l.example == "" {
		l.example = entry
	}
}

// report logs the files that no filter selects, at the end of a listing: once, and again when there are ten times as many.
func (l *leftovers) report(f *folder) {
	count, example := l.count, l.example
	l.count, l.example = 0, ""
	if count == 0 {
		l.since = time.Time{}
		return
	}
	if l.since.IsZero() {
		l.since = time.Now()
	}
	if time.Since(l.since) < leftoverAfter || count < 10*l.loggedCount {
		return
	}
	l.loggedCount = count
	advice := "correct the filter, or exclude them"
	if f.config.Filter.MatchesFolded(example) {
		advice = "upper and lower case differ: add a pattern with the other, or exclude them"
	}
	f.config.Logger.Warn("files stay in the folder, as no filter takes them", "files", count, "example", f.path(example), "remedy", advice)
}
