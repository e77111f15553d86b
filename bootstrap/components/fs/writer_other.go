//go:build !linux

package fs

func findWriter(string) writer { return writerUnknown }
