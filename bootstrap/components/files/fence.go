package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files/published"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/fencing"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// StagingRoot is the folder, in an output folder, where files are written before they get their names. It
	// has one folder for each term.
	StagingRoot = ".understudy-term"
	// fencedPrefix is on the names of staging folders that a higher term has taken away.
	// In a local folder it is retiredPrefix.
	fencedPrefix, retiredPrefix = published.UntrustedPrefix, "retired-"
	// unfenced is the staging folder of nodes that run without an election. They have no term, so they neither fence other nodes nor are
	// fenced.
	unfenced = "unfenced"
	// ended is in the name of an empty folder that remembers the last term without a cluster.
	ended = "ended"
	// abandonedAfter is the age at which a file in that folder is taken for the leftover of a crash.
	abandonedAfter = 24 * time.Hour
)

// ErrFenced is returned for a produce of a term that is older than the last one that has written to the folder.
var ErrFenced = fmt.Errorf("%w, which has written to this folder", component.ErrFenced)

// fence lets only the highest term of each cluster put files into a folder; see package fencing.
//
// Each producer writes its files in a staging folder of its own, whose name has the term, and renames them into the output folder. A higher
// term makes its staging folder first, and then takes those of lower terms away: from that instant the rename of an old master fails, even
// if it was frozen just before it, because the path that it renames from is gone, and never comes back. So there is no lock that a frozen
// process could hold. Two terms that arrive at the same time both make their folder before they look for others, so at least one of them
// sees both, and the lower gives way. The folders stay: they are how the folder remembers its highest term.
//
// It is safe for concurrent use.
type fence struct {
	storage      Storage
	folder, root string
	// local is set if staging folders may have the logs of package published.
	local bool
	// taken has the base names of the files that were removed from the folders of older terms, and so have never been published.
	taken sync.Map

	lock    lock
	current component.Term // guarded by lock
	staging string         // guarded by lock: the folder of current, or ""
}

// folderName returns a name that every file system takes.
func folderName(t component.Term, unique string, cluster fencing.Cluster) string {
	return strconv.FormatUint(t.Number, 10) + "=" + url.QueryEscape(t.Node) + "=" + strings.TrimSuffix(unique+"-"+string(cluster), "-")
}

// parseFolderName is false for a name that is not a staging folder's.
func parseFolderName(name string) (component.Term, fencing.Cluster, bool) {
	parts := strings.Split(name, "=")
	if len(parts) != 3 {
		return component.Term{}, "", false
	}
	number, err := strconv.ParseUint(parts[0], 10, 64)
	if err != nil {
		return component.Term{}, "", false
	}
	node, err := url.QueryUnescape(parts[1])
	_, cluster, _ := strings.Cut(parts[2], "-")
	return component.Term{Number: number, Node: node}, fencing.Cluster(cluster), err == nil && node != ""
}

// compareTerms orders staging folders by their terms.
func compareTerms(a, b Entry) int {
	first, _, _ := parseFolderName(a.Name)
	second, _, _ := parseFolderName(b.Name)
	return first.Compare(second)
}

// enter returns the staging folder of a term, or of no term.
func (f *fence) enter(ctx context.Context, term component.Term) (string, error) {
	if err := f.lock.acquire(ctx); err != nil {
		return "", err
	}
	defer f.lock.release()
	if f.staging != "" && term == f.current {
		return f.staging, nil
	}
	name := unfenced
	if !term.IsZero() {
		name = folderName(term, RandomName(), fencing.ClusterOf(ctx))
	}
	staging := join(f.root, name)
	if err := f.storage.MakeDir(ctx, staging); err != nil {
		return "", fmt.Errorf("make staging folder: %w", err)
	}
	if term.IsZero() {
		if err := syncFolder(f.storage, f.root); err != nil {
			return "", fmt.Errorf("staging folder: %w", err)
		}
		if f.retire(staging) == nil {
			removeOlder(ctx, f.storage, staging, abandonedAfter)
		}
	} else if err := f.raise(ctx, term); err != nil {
		_ = f.storage.Remove(ctx, Entry{Name: staging, Dir: true}) // if it stays, the next term removes it
		return "", err
	}
	f.current, f.staging = term, staging
	return staging, nil
}

// leave forgets a staging folder, so that the next enter looks at the output folder again.
func (f *fence) leave(ctx context.Context, staging string) {
	if f.lock.acquire(ctx) != nil {
		return
	}
	defer f.lock.release()
	if staging == f.staging {
		f.staging = ""
	}
}

// check returns the staging folders, or a fenced failure if one is of a higher term.
func (f *fence) check(ctx context.Context, mine component.Term) ([]Entry, error) {
	entries, err := list(ctx, f.storage, f.root)
	if err != nil {
		return nil, fmt.Errorf("list staging folders: %w", err)
	}
	newest := mine
	for _, entry := range entries {
		if other, cluster, ok := parseFolderName(entry.Name); ok && cluster.MayBe(fencing.ClusterOf(ctx)) && newest.Less(other) {
			newest = other
		}
	}
	if newest != mine {
		return nil, &component.FencedError{
			By:  newest,
			Err: fmt.Errorf("%w: its term is %s, that of this produce %s; %s", ErrFenced, newest, mine, f.folder),
		}
	}
	return entries, nil
}

// raise takes away the staging folders of lower terms, if no higher one has been there.
//
// It begins with the lowest term, because a listing is not a snapshot. An old master's listing can miss both this term's folder, which is
// new, and the folder of a term between them, which this term has just taken away. That master has then lost its own folder already.
func (f *fence) raise(ctx context.Context, mine component.Term) error {
	entries, err := f.check(ctx, mine)
	if err != nil {
		return err
	}
	slices.SortFunc(entries, compareTerms)
	var old []string
	for _, entry := range entries {
		dir, err := f.takeAway(ctx, entry.Name, mine)
		if err != nil {
			return fmt.Errorf("take away the staging folder of an older term: %w; if a server never allows that, set fence: false", err)
		}
		if dir != "" {
			old = append(old, dir)
		}
	}
	// The first output of a takeover waits for these syncs and for those of clear, which do not depend on each other.
	synced := make(chan error)
	go func() { synced <- errors.Join(syncFolder(f.storage, f.root), syncFolder(f.storage, f.folder)) }()
	for _, dir := range old {
		_ = f.clear(ctx, dir) // The next term removes what remains, such as a file that the old master still has open.
	}
	if err := <-synced; err != nil {
		return fmt.Errorf("staging folder: %w", err)
	}
	return nil
}

// takeAway ends an older term in one step, by a rename. It returns the folder that is left to clear, or "".
func (f *fence) takeAway(ctx context.Context, name string, mine component.Term) (string, error) {
	path := join(f.root, name)
	if strings.HasPrefix(name, fencedPrefix) || strings.HasPrefix(name, retiredPrefix) {
		return path, nil
	}
	other, cluster, ok := parseFolderName(name)
	own := fencing.ClusterOf(ctx)
	if !ok || !other.Less(mine) || !cluster.MayBe(own) {
		return "", nil
	}
	if cluster == fencing.Unnamed && own != fencing.Unnamed { // that term must still fence the older masters of other clusters
		tombstone := folderName(other, ended, cluster)
		if name == tombstone {
			return "", nil
		}
		if err := cmp.Or(f.storage.MakeDir(ctx, join(f.root, tombstone)), syncFolder(f.storage, f.root)); err != nil {
			return "", err
		}
	}
	fenced := join(f.root, fencedPrefix+RandomName())
	if f.local {
		fenced = join(f.root, retiredPrefix+RandomName())
	}
	if err := f.storage.Rename(ctx, path, fenced, false); err != nil {
		// Some servers cannot rename folders. A removal has the same effect, but fails while the old master adds files.
		return "", unless(f.clear(ctx, path), fs.ErrNotExist)
	}
	return fenced, nil
}

// clear removes the folder of an older term, and records its files in taken.
func (f *fence) clear(ctx context.Context, dir string) error {
	if err := f.retire(dir); err != nil {
		return err
	}
	entries, _ := list(ctx, f.storage, dir) // the removal of the folder reports what stays
	for _, entry := range entries {
		if removeAll(ctx, f.storage, Entry{Name: join(dir, entry.Name), Dir: entry.Dir}) == nil {
			f.taken.Store(entry.Name, nil)
		}
	}
	return f.storage.Remove(ctx, Entry{Name: dir, Dir: true})
}

// retire saves what the files in a staging folder prove, before any of them is removed.
func (f *fence) retire(dir string) error {
	if !f.local || strings.HasPrefix(dir, join(f.root, fencedPrefix)) {
		return nil
	}
	return published.Retire(dir)
}
