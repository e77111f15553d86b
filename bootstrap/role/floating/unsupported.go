//go:build !linux

package floating

import "errors"

var errUnsupported = errors.New("a floating address is available on Linux only; move the address with hooks.on.role")

// Resolve fails for any address, because only Linux is supported.
func Resolve(addresses []Address) ([]Address, error) {
	if len(addresses) == 0 {
		return nil, nil
	}
	return nil, errUnsupported
}

func assign(Address, int) (bool, error) { return false, errUnsupported }
func remove(Address) error              { return errUnsupported }
func announce(Address) error            { return errUnsupported }
