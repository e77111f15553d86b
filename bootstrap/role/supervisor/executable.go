package supervisor

import (
	"os"
	"runtime"
)

// Executable returns the path by which this binary starts itself. On Linux it is the one that runs, even if an upgrade has replaced the file.
func Executable() (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", err
	}
	const self = "/proc/self/exe"
	if running, err := os.Stat(self); err == nil && runtime.GOOS != "windows" { // Wine shows that file too
		if named, err := os.Stat(path); err != nil || !os.SameFile(running, named) {
			path = self
		}
	}
	return path, nil
}
