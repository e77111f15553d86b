//go:build !linux

package loader

// residentBytes is how much memory a process has in use; it is unknown on this platform.
func residentBytes(int) int64 { return 0 }
