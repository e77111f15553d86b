package fs

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/internal/osfile"
)

var shellVariable = regexp.MustCompile(`^(?:\$([A-Za-z_][A-Za-z0-9_]*)|%([A-Za-z_][A-Za-z0-9_]*)%)`)

// misread reports what was probably meant by the path of a folder that a shell, Interlok or YAML would read in another way; nil if there is
// nothing odd about it, or if the folder is there under just that name.
func misread(typed, path string) error {
	var remedy string
	variable := shellVariable.FindStringSubmatch(typed)
	switch {
	case typed == "~", strings.HasPrefix(typed, "~/"):
		remedy = "~ is not your home folder here; write ${HOME}" + typed[1:] + ", or the whole path"
	case variable != nil:
		remedy = fmt.Sprintf("write ${%s}%s", variable[1]+variable[2], typed[len(variable[0]):])
	case strings.HasPrefix(typed, "file:"):
		remedy = "a path is wanted, not a URL; write " + pathOfURL(typed)
	case strings.IndexFunc(typed, func(r rune) bool { return r < ' ' }) >= 0:
		remedy = `YAML reads \t and the like in double quotes; write it without quotes, or in single ones`
	default:
		return nil
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) && !oserr.BadFileName(err) {
		return nil
	}
	return fmt.Errorf("a folder called %q is hardly meant: %s", typed, remedy)
}

// pathOfURL gives file://localhost/./in as ./in, and file:///srv/in as /srv/in, as Interlok reads them.
func pathOfURL(text string) string {
	path := strings.TrimPrefix(text, "file:")
	if parsed, err := url.Parse(text); err == nil && parsed.Path != "" {
		path, _ = osfile.URLPath(parsed.Host, parsed.Path)
	}
	if strings.HasPrefix(path, "/.") {
		path = path[1:]
	}
	return filepath.FromSlash(path)
}
