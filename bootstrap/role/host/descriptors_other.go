//go:build !linux

package host

// GrowDescriptors does nothing: the liveness socket takes no high descriptors here.
func GrowDescriptors() {}
