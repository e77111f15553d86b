package osfile

import (
	"path/filepath"
	"regexp"
	"strings"
)

// reserved matches forbidden characters, a trailing dot or space, which Windows would drop, and the names of devices. Before Windows 11 a
// device name with an extension is a device too.
var reserved = regexp.MustCompile(`[<>:"|?*\x00-\x1f]|[. ]$|^(?i:CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9¹²³]) *(\.|$)`)

// Reserved reports whether this system forbids a file name that POSIX allows.
func Reserved(name string) bool { return name != "." && name != ".." && reserved.MatchString(name) }

// URLPath returns the path for the host and the decoded path of a file URL: C:/in for file:///C:/in, and the UNC path //server/share for
// file://server/share. ok is false if the URL names no file.
func URLPath(host, path string) (_ string, ok bool) {
	switch {
	case host == "" || host == "localhost":
		if rest := strings.TrimPrefix(path, "/"); filepath.VolumeName(rest) != "" {
			return rest, true
		}
		return path, true
	case filepath.VolumeName(host) == host: // file://C:/in
		return host + path, true
	}
	return "//" + host + path, host != "." && host != "?" // these two would name devices
}
