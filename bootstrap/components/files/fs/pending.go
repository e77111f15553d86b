package fs

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"regexp"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/osfile"
)

// A claim has several steps, each of which changes the message id. A frozen master may take the next step at any later time, so the steps
// use a pending name that is unique to the claim:
//
//	orders.csv  ->  orders.csv_wip0000007d21be.wip  ->  orders.csv.wip
//
// No file is read under that name. The next master claims it again, after which the steps of the old master find no file. After a
// downgrade, releases before 0.5.0 take the name for that of a tagged claim.

const pendingMark = "_wip000000"

var pendingSuffix = regexp.MustCompile(pendingMark + `[0-9a-f]{6}\.wip$`)

// newTag returns the tag for a complete claim, which must not look pending.
func newTag() string { return "f" + files.RandomName()[:11] }

func (f *folder) IsPending(claim string) bool { return pendingSuffix.MatchString(claim) }

// beginClaim gives a file a new pending name. It fails with fs.ErrExist if another consumer has an earlier file of the same name.
func (f *folder) beginClaim(name string) (string, error) {
	original := originalName(name)
	if _, err := look(f.path(original + claimSuffix)); err == nil && !f.IsPending(name) {
		return "", &fs.PathError{Op: "rename to", Path: f.path(original + claimSuffix), Err: fs.ErrExist}
	}
	pending := original + pendingMark + files.RandomName()[:6] + claimSuffix
	if err := osfile.Rename(f.path(name), f.path(pending)); err != nil {
		// With the random name in it, the same reason would be logged at each attempt.
		return "", &fs.PathError{Op: "rename", Path: f.path(name), Err: cmp.Or(errors.Unwrap(err), err)}
	}
	f.config.Claims.take(f.path(pending), f, true) // if a later step fails, the next listing continues the claim
	return pending, nil
}

// completeClaim makes the id of a file unique by its time, or else by the name tagged, and returns its final name.
func (f *folder) completeClaim(name, tagged string, file files.Entry) (string, error) {
	if distinguish(f.path(name), file.ModTime) {
		if !f.IsPending(name) {
			return name, nil
		}
		plain := originalName(name) + claimSuffix
		if err := renameNew(f.path(name), f.path(plain)); !errors.Is(err, fs.ErrExist) {
			return plain, err
		}
	}
	return tagged, osfile.Rename(f.path(name), f.path(tagged)) // no other file has that name
}

// isSecondName reports whether a pending file has its final name too. On NFS renameNew has two steps, and a crash can come between them.
func (f *folder) isSecondName(name string) bool {
	if !f.IsPending(name) {
		return false
	}
	pending, _ := os.Lstat(f.path(name))
	final, _ := os.Lstat(f.path(originalName(name) + claimSuffix))
	return os.SameFile(pending, final)
}
