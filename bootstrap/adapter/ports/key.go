package ports

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
)

// KeyScope is the one rule for the keys by which receivers remove duplicates. A key is the id of the message and a digest of
//
//   - the occurrence of the message: the cluster that received it, and its content at that time;
//   - the step that writes, by a name that the message keeps when the adapter file changes;
//   - the PartName or, for an undivided message, an operator's edit.
//
// No position is in it, and nothing random: a source that delivers a message again leads to the same keys, even without a mirror.
// The zero value is that of a message which began before component.FormatKeys, and keeps the keys of its format.
type KeyScope struct {
	// MessageID is that of the message as it was received, also for a part that has been split off it.
	MessageID string
	// Occurrence is empty if the id is a UUID, and Step for the producer.
	Occurrence, Step, Edit string
}

// IsZero reports whether s is the zero value.
func (s KeyScope) IsZero() bool { return s.MessageID == "" }

// Within returns the scope of something inside the step of s.
func (s KeyScope) Within(name string) KeyScope {
	s.Step += "/" + name
	return s
}

// Key returns the key of a part.
func (s KeyScope) Key(part PartName) string {
	if part != 0 {
		s.Edit = "" // the parts that an edit has changed have new names, and the others keep their keys
	} else if s == (KeyScope{MessageID: s.MessageID}) {
		return s.MessageID
	}
	return s.MessageID + "." + DigestOf(s.Occurrence, s.Step, s.Edit, part.String()).String()
}

// PartName identifies a part among all parts of its message. The part gets it when it is made, and keeps it through mappings, filters and
// retries. An undivided message has the name 0.
type PartName = Digest

// Digest is the start of a SHA-256. It only has to distinguish things that belong to one message id.
type Digest uint64

// DigestOf returns the digest of a list of texts.
func DigestOf(texts ...string) Digest {
	data := make([]byte, 0, 128)
	for _, text := range texts {
		data = append(binary.AppendUvarint(data, uint64(len(text))), text...)
	}
	return DigestOfContent(data)
}

// DigestOfContent returns the digest of the content of a part.
func DigestOfContent(content []byte) Digest {
	sum := sha256.Sum256(content)
	return Digest(binary.BigEndian.Uint64(sum[:]))
}

// String returns 16 hexadecimal digits.
func (d Digest) String() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, uint64(d)))
}
