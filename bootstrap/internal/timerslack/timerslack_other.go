//go:build !linux

package timerslack

// Coarsen does nothing, because only Linux has a timer slack.
func Coarsen() {}

// AsInherited calls start.
func AsInherited(start func() error) error { return start() }
