// Package credential recognizes the credentials of a sender, and marks them in metadata so that the engine can remove them.
package credential

import (
	"hash/crc32"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// MetaKey is the metadata that lists which other metadata are credentials of the sender. It has the form of a URL's query: each
// name with a checksum of its value, so that a value which the workflow has replaced is not taken for the sender's. A name without
// a checksum is that of a credential which was removed when the message was stored.
const MetaKey = "http_server_credentials"

// ForwardOption is the option with which a step gets credentials that it does not name.
const ForwardOption = "forward_credentials"

// AllNames stands for the names of the credentials of a step with ForwardOption.
const AllNames = "ALL"

// credentialEndings end the names of headers and parameters that carry a credential, in lower case and without - and _.
var credentialEndings = []string{
	"authorization", "authentication", "auth", "cookie", "password", "passwd", "pwd", "passphrase", "secret", "token", "jwt", "assertion",
	"credential", "credentials", "signature", "signature256", "hmacsha256", "sig", "sessionid",
	"apikey", "accesskey", "authkey", "secretkey", "privatekey", "subscriptionkey", "functionskey",
}

var withoutSeparators = strings.NewReplacer("-", "", "_", "")

// cursorEndings end the names of tokens that are positions in a list or ids of requests, and grant no access.
var cursorEndings = []string{
	"pagetoken", "pagingtoken", "paginationtoken", "nexttoken", "continuationtoken", "skiptoken", "synctoken", "deltatoken", "idempotencytoken",
}

// Is reports whether a header or a parameter with this name carries a credential.
func Is(name string) bool { return Resembles(name) && !hasEnding(name, cursorEndings) }

// Resembles is Is without its exceptions. The digests of requests depend on it, so its results must never change.
func Resembles(name string) bool { return hasEnding(name, credentialEndings) }

func hasEnding(name string, endings []string) bool {
	plain := withoutSeparators.Replace(strings.ToLower(name))
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(plain, ending) })
}

// Mark declares that the metadata with these names, and no others, are credentials of the sender.
func Mark(part *component.Message, names []string) {
	marks := url.Values{}
	for _, name := range names {
		marks.Set(name, Checksum(part.Meta(name)))
	}
	if delete(part.Metadata, MetaKey); len(marks) > 0 {
		part.Metadata[MetaKey] = marks.Encode()
	}
}

// IsMarked reports whether the value of MetaKey lists a name.
func IsMarked(marks, name string) bool {
	return strings.Contains("&"+marks, "&"+url.QueryEscape(name)+"=")
}

// Checksum stands for a value in the list of MetaKey.
func Checksum(value string) string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(value))), 36)
}
