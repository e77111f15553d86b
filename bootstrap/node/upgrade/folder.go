package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/backup"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
)

// The names of the files in the data folder. Except for tentativeName, they are also those of the memos in the mirror. Release 0.8.0
// ignores raisedName, and reads the others with the same meaning, so a rollback keeps the results.
const (
	stampName     = backup.UpgradeMemory
	tentativeName = "compatibility-tentative"
	raisedName    = "compatibility-raised"
	keyFormName   = "key-form"
)

// The texts of those files. The stamp has Level.
const tentativeText, raisedText, currentKeys = "tentative", "raised", "current"

// signsOfUse are the entries of a data folder of which a node of any release has left at least one. Other entries, such as the lock or the
// node's id, do not show that it has worked.
var signsOfUse = []string{stampName, release.Folder, versionsFolder, "failed", "history", "mirror", "failover"}

// Folder is what a data folder shows of the node's past.
type Folder struct {
	// Used is false for a new folder.
	Used bool
	// Last is the release that ran last, or nil. LastIn is the folder with its files, or "".
	Last   *File
	LastIn string
	// Stored is set if Last is not taken from each node's own files: it was deployed, rolled back to, or is restored.
	Stored bool
	// Uniform is set if Last was started by a release without levels, which has ignored the one that it names.
	Uniform bool
	// Stamp is the level for adapter files that name none. Releases from 0.4.0 to 0.8.0 also write an empty one, which sets HasStamp.
	Stamp    string
	HasStamp bool
	// Tentative, Raised and KeyForm are set if those files exist.
	Tentative, Raised, KeyForm bool
}

// Inspect collects the facts of a node, and changes nothing. file is the adapter file that will run, or nil.
func Inspect(cfg *config.Config, file *File) (Facts, error) {
	folder, err := readFolder(cfg.DataDir)
	if file != nil && folder.Last != nil && file.Digest == folder.Last.Digest { // it has been parsed with its variables, and is undamaged
		folder.Last = file
	}
	return Facts{
		Folder: folder, HasAdapter: cfg.AdapterFile != "", File: file,
		Confirmed: cfg.ConfirmsUpgrade, ClusterLevel: cfg.Properties()["cluster.compatibility"],
	}, err
}

func readFolder(dataDir string) (Folder, error) {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, name))
		return err == nil
	}
	folder := Folder{
		Used: slices.ContainsFunc(signsOfUse, has), HasStamp: has(stampName),
		Tentative: has(tentativeName), Raised: has(raisedName), KeyForm: has(keyFormName),
	}
	store := release.Store{DataDir: dataDir}
	state, _ := store.State() // the choice of the release reports the errors of the store
	if digest := state.Current.Digest; digest != "" {
		folder.Last, folder.LastIn, folder.Uniform = &File{Digest: digest}, store.Path(digest), state.Uniform
		folder.Stored = state.Current.Deployed || state.Current.Back
		if last, err := store.Get(digest); err == nil {
			folder.Last = StoredFile(last)
		}
	} else if version := newestVersion(dataDir); version > 0 {
		folder.LastIn = versionPath(dataDir, version)
	}
	stamp, err := os.ReadFile(filepath.Join(dataDir, stampName))
	if err != nil && folder.HasStamp { // a folder that cannot be used is reported when it is opened
		return folder, fmt.Errorf("data.dir: %w", err)
	}
	folder.Stamp = strings.TrimSpace(string(stamp))
	return folder, nil
}
