//go:build !unix

package textfile

import "io/fs"

func ownerOf(fs.FileInfo) int { return -1 }
