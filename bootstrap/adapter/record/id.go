package record

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// PartID names a split-off part, in the same way on every node: PARENT!STEP.NUMBER. Step is the place of the failed step among the steps
// of the workflow, and Number that of the part in its parent. Both count from 1.
type PartID struct {
	Parent       string
	Step, Number int
}

// String returns the id of the part as a message.
func (p PartID) String() string {
	return p.Parent + "!" + strconv.Itoa(p.Step) + "." + strconv.Itoa(p.Number)
}

var partForm = regexp.MustCompile(`(?s)^(.*)!([0-9]+)\.([0-9]+)$`)

// ParsePartID is the inverse of PartID.String. ok is false for any other id.
func ParsePartID(id string) (p PartID, ok bool) {
	if !strings.Contains(id, "!") {
		return p, false
	}
	match := partForm.FindStringSubmatch(id)
	if match == nil {
		return p, false
	}
	p.Parent = match[1]
	p.Step, _ = strconv.Atoi(match[2])
	p.Number, _ = strconv.Atoi(match[3])
	return p, true
}

// IsPart reports whether a message was split off another one. No source knows its id.
func IsPart(id string) bool {
	_, is := ParsePartID(id)
	return is
}

// partLike matches ids that end like the name of a part, of a batch or of what an on-error gets, with any number of "!" after that.
var partLike = regexp.MustCompile(`!([0-9]+\.[0-9]+|/[0-9]+|error)!*$`)

// NeedsEscape reports whether an id from a source could collide with the name of a part. The engine appends "!" to such an id.
func NeedsEscape(id string) bool { return strings.Contains(id, "!") && partLike.MatchString(id) }

// generatedID matches ids that no sender has chosen: those of files and of messages without an id, and of their parts.
var generatedID = regexp.MustCompile(`^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}(![0-9.!]+)?$`)

// BatchID names a batch of a message that services have split, counted from 1. If a sender chose the message's id, the batch's id has
// the form of a part's id, so that batch 2 of message 1001 is not taken for message 1001#2.
func BatchID(message string, number int, format ports.FormatVersion) string {
	switch {
	case number == 1:
		return message
	case !AllowsParts(format), generatedID.MatchString(message):
		return message + "#" + strconv.Itoa(number)
	}
	return PartID{Parent: message, Number: number}.String()
}

// Place is the index of a part in a batch of Total parts.
type Place struct{ Index, Total int }

// MetaFirstAttempt is the metadata in which a split-off part keeps its FirstAttempt, in the mirror and in the failed-message store.
const MetaFirstAttempt = "first-attempt"

// FirstAttempt is the identity under which a step got a part before the part was split off. The step's receiver may have the part under a
// key that it derived from this identity, so every later attempt of that step presents the same one.
type FirstAttempt struct {
	// Step is the id of the service or producer. MessageID is the id that this step got: the parent's, or the id of its batch.
	Step, MessageID string
	// Place locates the part in its batch. For a service, Index is Attempt.Before.
	Place
}

// String returns the value of the metadata.
func (f FirstAttempt) String() string {
	return fmt.Sprintf("%s %d %d %s", f.Step, f.Index, f.Total, f.MessageID)
}

// ParseFirstAttempt returns nil if the message is not a split-off part with valid metadata.
func ParseFirstAttempt(id, meta string) *FirstAttempt {
	part, isPart := ParsePartID(id)
	fields := strings.SplitN(meta, " ", 4)
	if !isPart || len(fields) != 4 || !strings.HasPrefix(fields[3], part.Parent) {
		return nil
	}
	index, badIndex := strconv.ParseUint(fields[1], 10, 31)
	total, badTotal := strconv.ParseUint(fields[2], 10, 31)
	if badIndex != nil || badTotal != nil {
		return nil
	}
	return &FirstAttempt{Step: fields[0], MessageID: fields[3], Place: Place{Index: int(index), Total: int(total)}}
}

// HandledID names a batch that the services of an on-error have made of the batch with this id. number counts from 1.
func HandledID(id string, number int, format ports.FormatVersion) string {
	if number == 1 {
		return id
	}
	return BatchID(id+"!error", number, format)
}

// RestID names the parts with these places in the batch with this id.
func RestID(id string, places []int) string {
	sum := sha256.Sum256(fmt.Append(nil, places))
	return fmt.Sprintf("%s!rest-%x", id, sum[:8])
}

// batchSuffix matches what BatchID, RestID and HandledID append to an id.
var batchSuffix = regexp.MustCompile(`^(#[0-9]+|!0\.[0-9]+|!rest-[0-9a-f]+|!error)+$`)

// IsBatchOf reports whether an id was derived for a batch of a message. A batch has no history of its own.
func IsBatchOf(id, message string) bool {
	suffix, found := strings.CutPrefix(id, message)
	return found && batchSuffix.MatchString(suffix)
}

// PartKey identifies a named part wherever a deployment or an edit moves it. Parts with one PartKey have one key at each receiver.
func PartKey(occurrence string, name ports.PartName) ports.Digest {
	return ports.DigestOf(occurrence, name.String())
}
