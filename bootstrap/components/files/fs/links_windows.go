package fs

import "io/fs"

// links is the number of names that a file has; here it is not known.
func links(fs.FileInfo) uint64 { return 0 }
