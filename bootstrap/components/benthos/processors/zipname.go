package processors

import (
	"archive/zip"
	"encoding/binary"
	"hash/crc32"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// zipName returns the name of an entry in UTF-8. Many programs write UTF-8 without the flag for it; any other name is in the format's
// default, code page 437, unless an Info-ZIP Unicode Path field repeats it.
func zipName(file *zip.File) string {
	const unicodePath, headerSize, nameOffset = 0x7075, 4, 5 // the name follows a version and the checksum of the other name
	for extra := file.Extra; len(extra) >= headerSize; {
		end := min(headerSize+int(binary.LittleEndian.Uint16(extra[2:])), len(extra))
		if field := extra[headerSize:end]; binary.LittleEndian.Uint16(extra) == unicodePath && len(field) > nameOffset && field[0] == 1 &&
			binary.LittleEndian.Uint32(field[1:]) == crc32.ChecksumIEEE([]byte(file.Name)) && utf8.Valid(field[nameOffset:]) {
			return string(field[nameOffset:])
		}
		extra = extra[end:]
	}
	if utf8.ValidString(file.Name) {
		return file.Name
	}
	name, _ := charmap.CodePage437.NewDecoder().String(file.Name) // every byte is a character
	return name
}
