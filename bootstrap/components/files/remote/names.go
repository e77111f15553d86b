package remote

import (
	"fmt"
	"path"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// maxName is the longest name of a file on the usual file systems, in bytes.
const maxName = 255

// IsBaseName reports whether a name from a listing denotes something directly in the listed folder.
func IsBaseName(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/\x00")
}

// CheckNewName returns a content failure for a path that no server with folders can create, or that some take for one in another folder.
func CheckNewName(name string) error {
	if strings.Contains(name, "\x00") {
		return component.Content(fmt.Errorf("the name %q contains a null character", name))
	}
	for ; name != "." && name != "/"; name = path.Dir(name) {
		switch base := path.Base(name); {
		case len(base) > maxName:
			return component.Content(fmt.Errorf("the name %.40q... is longer than %d bytes", base, maxName))
		case base != ".." && strings.Contains(`\`+base+`\`, `\..\`):
			return component.Content(fmt.Errorf("the name %q would lead out of its folder on a Windows server", base))
		}
	}
	return nil
}

// Failed returns err with the operation and the file, or nil.
func Failed(operation, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %q: %w", operation, name, err)
}
