//go:build !linux

package multicast

import (
	"errors"
	"io"
)

// openChanges is not supported on this platform, so the interface is polled every second.
func openChanges() (io.ReadCloser, error) { return nil, errors.ErrUnsupported }

func missedChanges(error) bool { return false }
