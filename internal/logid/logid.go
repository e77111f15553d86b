// Package logid has the rule for message ids in logs, traces, health and notifications. An id can hold a value of its message, such as the
// key of a row. So an id is shown only if it has a form that a node generates, and any other is replaced by a digest, which commands accept.
//
// The rule needs only the text of an id, so every process applies it alike. The ids of a new source are digested until their form is listed.
package logid

import (
	"crypto/sha256"
	"fmt"
	"hash/fnv"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// prefix begins a digest. The 32-bit FNV-1a hash of the id and 32 bits of its SHA-256 follow, in hexadecimal digits.
const prefix = "digest:"

const (
	hex16 = `[0-9a-f]{16}`
	hex32 = `[0-9a-f]{32}`
	uuid  = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`
	// name is one from the configuration.
	name = `[^@/:]+`
	// suffixes is what the engine appends for a part, a piece, a batch or an amendment.
	suffixes = `(?:!\d{1,4}\.\d{1,7}|![\w.-]+(?:/|\.\d{1,7}\.)\d{1,7}|!error|!rest-` + hex16 + `|~` + hex16 + `)*`
)

// afterPath has the generated ids that follow the path of their consumer.
var afterPath = patterns(
	uuid,
	hex32+`(?:-\d{1,9})?`,     // mllp, imap and amqp
	hex32+`-[A-Z2-7]{16}-\d+`, // amqp
	`[A-Z2-7]{26}-\d+`,        // mqtt
	hex16+`-\d+`,              // file and csv
	`\d{15,20}(?:-[a-z2-7]{8})?:(?:[0-9A-F]+/[0-9A-F]+|read-[a-z2-7]{8}):\d+`, // postgres_cdc
	`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ(?:-\d{10})?`,                             // cron
)

// alone has the other generated ids.
var alone = patterns(
	uuid,
	hex32+`(?:-\d{9,}){0,2}`, // files and their records
	`[\w.-]+-\d+-\d+-`+hex16, // kafka
	name+`/`+name+`/\d+@\d+`, // jetstream
	`queue:`+name+`@`+hex32,
	`change-[a-z2-7]{16}-\d+`,
	`understudy/(?:stopped|/memory|/changes|/queue|/group)/[^@]+|understudy//[a-z]+`, // entries of the mirror that name no message
	`(?:`+uuid+`|`+hex32+`)(?:![\d.!]+)?(?:#\d+)+`,                                   // batches of a message or of its part
	prefix+hex16,
)

var (
	consumerPath = regexp.MustCompile(`^(?:` + name + `/){3}` + name + `$`)
	derived      = regexp.MustCompile(`(?s)^(.+?)(` + suffixes + `)$`)
	digest       = regexp.MustCompile(`^` + prefix + `([0-9a-f]{8})[0-9a-f]{8}(` + suffixes + `)$`)
)

// patterns compiles each form separately. As alternatives of one pattern they are ten times slower, and each span of a trace needs them.
func patterns(forms ...string) []*regexp.Regexp {
	compiled := make([]*regexp.Regexp, len(forms))
	for i, form := range forms {
		compiled[i] = regexp.MustCompile(`^(?:` + form + `)$`)
	}
	return compiled
}

func matchesAny(forms []*regexp.Regexp, text string) bool {
	return slices.ContainsFunc(forms, func(form *regexp.Regexp) bool { return form.MatchString(text) })
}

func isGenerated(id string) bool {
	if path, rest, hasPath := strings.Cut(id, "@"); hasPath && consumerPath.MatchString(path) {
		return matchesAny(afterPath, rest)
	}
	return matchesAny(alone, id)
}

// Of returns an id as the log shows it. The parts of a message share its digest, and keep their suffixes.
func Of(id string) string {
	whole, suffix := id, ""
	if strings.ContainsAny(id, "!~") {
		match := derived.FindStringSubmatch(id)
		whole, suffix = match[1], match[2]
	}
	if id == "" || isGenerated(whole) {
		return id
	}
	hash, sum := fnv.New32a(), sha256.Sum256([]byte(whole))
	_, _ = hash.Write([]byte(whole)) // a hash never fails
	return fmt.Sprintf("%s%x%x%s", prefix, hash.Sum(nil), sum[:4], suffix)
}

// IsDigest reports whether a text has the form in which Of replaces an id.
func IsDigest(text string) bool { return strings.HasPrefix(text, prefix) && digest.MatchString(text) }

// IsDigestOf reports whether a text is the digest of an id. Two ids can have the same digest.
func IsDigestOf(text, id string) bool {
	const hashEnd, digestEnd = len(prefix) + 8, len(prefix) + 16
	if len(text) < digestEnd || !strings.HasPrefix(text, prefix) {
		return false
	}
	// Searches call this for every message, so the cheap hash comes first.
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(strings.TrimSuffix(id, text[digestEnd:]))) // a hash never fails
	wanted, err := strconv.ParseUint(text[len(prefix):hashEnd], 16, 32)
	return err == nil && uint32(wanted) == hash.Sum32() && Of(id) == text
}

// Hash returns the 32-bit FNV-1a hash of the id that a digest stands for. The index of the history finds the message by that.
func Hash(text string) (hash uint32, isDigest bool) {
	match := digest.FindStringSubmatch(text)
	if match == nil {
		return 0, false
	}
	const fnvPrime = 16777619
	ofWhole, _ := strconv.ParseUint(match[1], 16, 32) // the pattern has checked it
	hash = uint32(ofWhole)
	for _, b := range []byte(match[2]) {
		hash = (hash ^ uint32(b)) * fnvPrime
	}
	return hash, true
}
