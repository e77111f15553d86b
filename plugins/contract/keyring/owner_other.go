//go:build !unix

package keyring

import "io/fs"

// giveTo does nothing on platforms without Unix file ownership.
func giveTo(string, fs.FileInfo) error { return nil }
