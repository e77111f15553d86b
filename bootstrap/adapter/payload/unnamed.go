package payload

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// digestOfUnnamed returns Ambiguity.Unnamed for parts with these parents and digests. It does not depend on their order.
func digestOfUnnamed(made []ports.Batch, parents []ports.PartName, digests []ports.Digest, before inherited, used *MetadataUse) (sum record.UnnamedMetadata) {
	differing, shared := keysThatDiffer(made, parents), map[ports.Digest]bool{}
	if len(differing) == 0 && used == nil {
		return sum
	}
	n := 0
	for _, b := range made {
		for i := range b.Parts() {
			part := b.Part(i)
			for key, value := range part.Metadata() {
				mayIdentify := differing[key] || used.includes(key) && value != before[b.Name(i)][key]
				switch {
				case !mayIdentify || value == "" || isNamedBy(part, value):
				case differing[key]:
					sum.Differing += ports.DigestOf(parents[n].String(), digests[n].String(), key, value)
				default:
					shared[ports.DigestOf(parents[n].String(), key, value)] = true
				}
			}
			n++
		}
	}
	for digest := range shared {
		sum.Shared += digest
	}
	return sum
}

// keysThatDiffer returns the metadata keys in which parts with the same parent differ.
func keysThatDiffer(made []ports.Batch, parents []ports.PartName) map[string]bool {
	keys, firstOf := map[string]bool{}, map[ports.PartName]map[string]string{}
	compare := func(one, other map[string]string) {
		for key, value := range one {
			if other[key] != value {
				keys[key] = true
			}
		}
	}
	for _, b := range made {
		for i, parent := range parents[:b.Parts()] {
			metadata := metadataOf(b, i)
			if first, found := firstOf[parent]; found {
				compare(first, metadata)
				compare(metadata, first)
			} else {
				firstOf[parent] = metadata
			}
		}
		parents = parents[b.Parts():]
	}
	return keys
}

// isNamedBy reports whether a value is in the content or the entry labels of a part, on which its name depends.
func isNamedBy(part ports.Batch, value string) bool {
	if slices.ContainsFunc(entryLabels, func(key string) bool { return part.Meta(key) == value }) {
		return true
	}
	contents, err := part.Contents()
	return err == nil && containsWord(contents[0], []byte(value))
}

// containsWord reports whether a word, which is not empty, occurs without a letter or digit next to it.
func containsWord(text, word []byte) bool {
	for start := 0; ; start += len(word) {
		offset := bytes.Index(text[start:], word)
		if offset < 0 {
			return false
		}
		start += offset
		before, _ := utf8.DecodeLastRune(text[:start])
		after, _ := utf8.DecodeRune(text[start+len(word):])
		if !unicode.In(before, unicode.Letter, unicode.Digit) && !unicode.In(after, unicode.Letter, unicode.Digit) {
			return true
		}
	}
}
