package payload

import (
	"slices"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file gives parts the names that their keys are made of; see ports.KeyScope.

// Naming specifies how the parts that a service makes get their names. The zero value gives none.
type Naming struct {
	// ByContent names a part by its content, so that it keeps its name if an edit or another adapter file changes the other parts.
	ByContent bool
	Labels    Labels
	// UsedLater is set only with EntryLabels; see record.UnnamedMetadata.
	UsedLater *MetadataUse
	// Splits names even a single part by its content, because an earlier attempt has made it as one of several.
	Splits bool
	// Basis is set instead if the content may differ between attempts. A part is then named by its number, and by this digest of
	// everything that decides the numbers.
	Basis string
}

// Ambiguity describes how another attempt could give the names of new parts to other parts.
type Ambiguity struct {
	// Numbered is set if parts that may differ have names that differ only by their order.
	Numbered bool
	// IgnoresMetadata is set if new parts were named with EntryLabels.
	IgnoresMetadata bool
	Unnamed         record.UnnamedMetadata
}

func (a Ambiguity) combinedWith(b Ambiguity) Ambiguity {
	a.Numbered = a.Numbered || b.Numbered
	a.IgnoresMetadata = a.IgnoresMetadata || b.IgnoresMetadata
	a.Unnamed.Differing += b.Unnamed.Differing
	a.Unnamed.Shared += b.Unnamed.Shared
	return a
}

// NamesOf returns the name of each part.
func NamesOf(batches ...ports.Batch) (names []ports.PartName) {
	for _, b := range batches {
		for i := range b.Parts() {
			names = append(names, b.Name(i))
		}
	}
	return names
}

// DigestsOf returns the digest of the content of each part.
func DigestsOf(batches ...ports.Batch) (digests []ports.Digest) {
	for _, b := range batches {
		for i := range b.Parts() {
			digests = append(digests, b.Digest(i))
		}
	}
	return digests
}

func setNames(batches []ports.Batch, names []ports.PartName) {
	for _, b := range batches {
		b.SetNames(names[:b.Parts()])
		names = names[b.Parts():]
	}
}

// nameParts gives a name to each part that a service has made of parts with the names given, unless it has inherited one for itself alone.
// A merged part is named after all given parts.
func nameParts(given []ports.PartName, made []ports.Batch, merges bool, rule Naming, before inherited) (found Ambiguity) {
	if rule == (Naming{}) {
		return Ambiguity{}
	}
	names := NamesOf(made...)
	merged := merges && len(names) < len(given)
	splits := rule.Splits && slices.Equal(given, []ports.PartName{0})
	if !merged && !splits && IsSubsequence(names, given) {
		return Ambiguity{}
	}
	heirs, all := map[ports.PartName]int{}, record.Combine(given)
	for i := range names {
		if merged || names[i] == 0 {
			names[i] = all
		}
		heirs[names[i]]++
	}
	var contents []ports.Digest
	hasSiblings := splits || len(heirs) < len(names)
	if rule.ByContent && hasSiblings {
		contents = rule.Labels.digests(made, before)
		if rule.Labels == EntryLabels {
			found.IgnoresMetadata, found.Unnamed = true, digestOfUnnamed(made, names, contents, before, rule.UsedLater)
		}
	}
	equal := map[[2]ports.Digest]int{} // equal parts are no duplicates, so they are numbered
	for i, parent := range names {
		if heirs[parent] == 1 && !splits {
			continue
		}
		kind := [2]ports.Digest{parent, ports.Digest(heirs[parent])}
		if rule.ByContent {
			kind[1] = contents[i]
		}
		equal[kind]++
		found.Numbered = found.Numbered || equal[kind] > 1 && rule.Labels != AllLabels
		names[i] = ports.DigestOf(rule.Basis, parent.String(), kind[1].String(), strconv.Itoa(equal[kind]))
	}
	setNames(made, names)
	return found
}

// IsSubsequence reports whether removing names from all can leave some.
func IsSubsequence(some, all []ports.PartName) bool {
	for _, name := range all {
		if len(some) > 0 && some[0] == name {
			some = some[1:]
		}
	}
	return len(some) == 0
}

// ByNumber returns the Naming for parts whose order is the same in every attempt.
func ByNumber(format ports.FormatVersion, basis string) Naming {
	if record.IsPositional(format) {
		return Naming{}
	}
	return Naming{Basis: basis}
}

// NameReceived names the parts of a new message.
func NameReceived(batches []ports.Batch, format ports.FormatVersion) {
	nameParts([]ports.PartName{0}, batches, false, ByNumber(format, "received"), nil)
}
