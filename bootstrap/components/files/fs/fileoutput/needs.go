package fileoutput

import (
	"os"
	"path/filepath"
	"strings"

	localfs "github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Needs returns the folder in which the producer would create files. There is none if a message chooses it.
func Needs(config *component.Config, env component.Env) []need.Need {
	path := config.String("path")
	prefix, rest, varies := strings.Cut(path, "${")
	if prefix == "" {
		return nil
	}
	at := (&producer{dir: env.Dir}).at
	folder := at(filepath.Dir(prefix))
	// Nothing need be created in the folder if the file exists, or if the files are in folders below it.
	sufficient := at(path)
	if varies && strings.ContainsAny(rest, `/\`) {
		sufficient = folder
	}
	return []need.Need{need.Folder(folder, func() error {
		if _, err := os.Stat(sufficient); err == nil {
			return nil
		}
		return localfs.Usable(folder, true)
	})}
}
