//go:build !linux && !windows

package fs

func findWriter(string) writer { return writerUnknown }
