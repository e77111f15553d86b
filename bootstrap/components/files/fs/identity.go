package fs

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"io/fs"
)

// identity is used to detect whether a file is still the one that was examined, and has not changed. It is the same after a rename.
type identity struct {
	inode uint64
	size  int64
	// modified and born are Unix nanoseconds; born is 0 where the file system does not keep it.
	modified, born int64
}

// info is the result of a stat of a file.
type info struct {
	identity
	mode fs.FileMode
}

// messageID is the id of the message that a claimed file is; path is absolute, and without .wip. Released builds compute the same.
func (i identity) messageID(path string) string {
	hash := sha256.New()
	hash.Write([]byte(path))
	fields := [4]uint64{i.inode, uint64(i.size), uint64(i.modified), uint64(i.born)}
	var tail [1 + 8*len(fields)]byte // begins with a 0, which no path contains
	for n, field := range fields {
		binary.BigEndian.PutUint64(tail[1+8*n:], field)
	}
	hash.Write(tail[:])
	return hex.EncodeToString(hash.Sum(nil)[:16])
}
