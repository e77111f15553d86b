// Package filename makes file names of message ids.
package filename

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/plugins/component"
)

// maxID is the longest message id, in bytes, that goes into a name as it is.
const maxID = 100

// ForID is a name that every file system takes, of at most 100 bytes. Different ids have different names.
func ForID(id string) string {
	if name := escape(id); len(name) <= maxID && name != "" {
		return name
	}
	return Hash(id)
}

// drawn matches generated message ids: hashes and UUIDs, with the suffixes of split messages.
var drawn = regexp.MustCompile(`^(?:[0-9a-f]{32}|[0-9a-f]{64}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})(?:[#!][0-9.#!]*)?$`)

// PartSeparator stands between the id of a message and the number of one of its parts. After an id that a sender has chosen it begins
// with "!", so that part 2 of message 1001 is not taken for message 1001/2. The engine changes chosen ids that end in this form.
func PartSeparator(id string, forms component.Format) string {
	if forms < component.FormatParts || drawn.MatchString(id) {
		return "/"
	}
	return "!/"
}

// PartSuffix comes after the name of a message's id in the file name of its part n, from 1 on. After an id that a sender has chosen it
// is the escaped PartSeparator, so that part 2 of message 1001 is not taken for message 1001-2 either.
func PartSuffix(id string, n int, forms component.Format) string {
	separator := PartSeparator(id, forms)
	if separator == "/" {
		return "-" + strconv.Itoa(n)
	}
	return escape(separator) + strconv.Itoa(n)
}

// Hash is a name without any likeness to the id, of 64 bytes.
func Hash(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])
}

// escape replaces what cannot stand in a file name, on one system or the other. Different ids stay different.
func escape(id string) string {
	var out strings.Builder
	for i, r := range id {
		_, size := utf8.DecodeRuneInString(id[i:])
		switch {
		case r == utf8.RuneError && size == 1, r < ' ', strings.ContainsRune(`%/\:*?"<>|`, r), r == '.' && i == 0:
			fmt.Fprintf(&out, "%%%02X", id[i])
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}

var failedPart = regexp.MustCompile(`![1-9][0-9]*\.[0-9]+`)

// IsFailedPart reports whether an id is that of a part which has failed, and continues apart from the rest of its message.
func IsFailedPart(id string) bool { return failedPart.MatchString(id) }

var partAtService = regexp.MustCompile(`![^!/][^!]*/([1-9][0-9]{0,8})$`)

// PositionAtService returns the position, from 1 on, in the id that a service gives to a part. It is 0 for another id.
func PositionAtService(id string) (position int) {
	if found := partAtService.FindStringSubmatch(id); found != nil {
		position, _ = strconv.Atoi(found[1]) // it has at most nine digits
	}
	return position
}
