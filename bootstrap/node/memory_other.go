//go:build !linux

package node

// systemMemory finds no limit on this system.
func systemMemory() memoryLimit { return memoryLimit{} }
