package pgp

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// parseKeys returns the keys of a file as GnuPG has them after an import: one entry for each key, with its newest self-signatures.
func parseKeys(path string, text []byte) (keys openpgp.EntityList, err error) {
	var exports openpgp.EntityList
	packets, err := unarmor(text)
	if err == nil {
		exports, err = openpgp.ReadKeyRing(bytes.NewReader(packets))
	}
	if len(exports) == 0 || err != nil {
		return nil, fmt.Errorf("%s has no usable OpenPGP key (%w); export one with gpg --export or --export-secret-keys", path, cmp.Or(err, io.EOF))
	}
	count, revocations := scanKeys(packets)
	if count > len(exports) {
		return nil, fmt.Errorf("%s has %d keys, but only %d can be read; remove or replace the others", path, count, len(exports))
	}
	for _, export := range exports {
		if i := slices.IndexFunc(keys, func(key *openpgp.Entity) bool { return fingerprint(key) == fingerprint(export) }); i >= 0 {
			merge(keys[i], export)
		} else {
			keys = append(keys, export)
		}
	}
	for _, key := range keys {
		key.Revocations = nil
		for _, revocation := range revocations { // the library ignores those of other keys
			key.Revocations = append(key.Revocations, packet.NewVerifiableSig(revocation))
		}
		keepNewestSignatures(key)
	}
	return keys, nil
}

// scanKeys finds what the library skips without an error: it counts damaged and unsupported keys too, and returns revocation
// certificates wherever they are in the file.
func scanKeys(packets []byte) (count int, revocations []*packet.Signature) {
	const signatureTag, secretKeyTag, publicKeyTag = 2, 5, 6
	for reader := packet.NewOpaqueReader(bytes.NewReader(packets)); ; {
		next, err := reader.Next()
		if err != nil {
			return count, revocations
		}
		switch next.Tag {
		case secretKeyTag, publicKeyTag:
			count++
		case signatureTag:
			parsed, err := next.Parse()
			if signature, is := parsed.(*packet.Signature); err == nil && is && signature.SigType == packet.SigTypeKeyRevocation {
				revocations = append(revocations, signature)
			}
		}
	}
}

// merge adds another export of a key to it.
func merge(key, export *openpgp.Entity) {
	key.PrivateKey = betterSecret(key.PrivateKey, export.PrivateKey)
	key.DirectSignatures = append(key.DirectSignatures, export.DirectSignatures...)
	for name, identity := range export.Identities {
		if known := key.Identities[name]; known != nil {
			identity.SelfCertifications = append(identity.SelfCertifications, known.SelfCertifications...)
			identity.Revocations = append(identity.Revocations, known.Revocations...)
		}
		identity.Primary, key.Identities[name] = key, identity
	}
	for _, subkey := range export.Subkeys {
		i := slices.IndexFunc(key.Subkeys, func(s openpgp.Subkey) bool { return bytes.Equal(s.PublicKey.Fingerprint, subkey.PublicKey.Fingerprint) })
		if i < 0 {
			i, key.Subkeys = len(key.Subkeys), append(key.Subkeys, openpgp.Subkey{Primary: key, PublicKey: subkey.PublicKey})
		}
		known := &key.Subkeys[i]
		known.PrivateKey = betterSecret(known.PrivateKey, subkey.PrivateKey)
		known.Bindings, known.Revocations = append(known.Bindings, subkey.Bindings...), append(known.Revocations, subkey.Revocations...)
	}
}

// hasSecret is false for a public key, and for the stub that gpg --export-secret-subkeys writes.
func hasSecret(key *packet.PrivateKey) bool { return key != nil && !key.Dummy() }

func betterSecret(a, b *packet.PrivateKey) *packet.PrivateKey {
	if a == nil || hasSecret(b) {
		return b
	}
	return a
}

// keepNewestSignatures lets the newest self-signature of a key and of each subkey apply since their creation, as in GnuPG. The library
// looks for one that is older than the message, but GnuPG replaces a self-signature when it extends the key.
func keepNewestSignatures(key *openpgp.Entity) {
	var anyTime time.Time
	var newest *packet.Signature
	var holder *openpgp.Identity
	for _, name := range slices.Sorted(maps.Keys(key.Identities)) {
		identity := key.Identities[name]
		if signature, err := identity.Verify(anyTime, nil); err == nil && (newest == nil || signature.CreationTime.After(newest.CreationTime)) {
			newest, holder = signature, identity
		}
		identity.SelfCertifications, identity.Revocations = nil, nil
	}
	if holder != nil {
		holder.SelfCertifications = verifiedSince(newest, key.PrimaryKey)
	}
	if signature, err := key.LatestValidDirectSignature(anyTime, nil); err == nil {
		key.DirectSignatures = verifiedSince(signature, key.PrimaryKey)
	}
	for i, subkey := range key.Subkeys {
		if signature, err := subkey.LatestValidBindingSignature(anyTime, nil); err == nil {
			key.Subkeys[i].Bindings = verifiedSince(signature, subkey.PublicKey)
		}
	}
}

// verifiedSince dates a verified self-signature back to the creation of its key. The time at which it expires stays.
func verifiedSince(signature *packet.Signature, key *packet.PublicKey) []*packet.VerifiableSignature {
	for s := signature; s != nil; s = s.EmbeddedSignature {
		if s.SigLifetimeSecs != nil && *s.SigLifetimeSecs > 0 {
			*s.SigLifetimeSecs += uint32(s.CreationTime.Unix() - key.CreationTime.Unix())
		}
		s.CreationTime = key.CreationTime
	}
	return []*packet.VerifiableSignature{{Valid: new(true), Packet: signature}}
}

// purpose selects the subkey with which a key encrypts or signs at a time.
type purpose func(*openpgp.Entity, time.Time, *packet.Config) (openpgp.Key, bool)

// ownSigningKey is the purpose of signing.
func ownSigningKey(key *openpgp.Entity, at time.Time, config *packet.Config) (openpgp.Key, bool) {
	subkey, found := key.SigningKey(at, config)
	return subkey, found && hasSecret(subkey.PrivateKey)
}

var errLegacy = errors.New("it needs an outdated algorithm, or a key without usage flags; set legacy-algorithms: true to accept that")

// whyUnusable explains why a key does not serve a purpose at a time.
func whyUnusable(key *openpgp.Entity, use purpose, at time.Time) error {
	if _, found := use(key, at, withLegacy(packet.Config{})); found {
		return errLegacy
	}
	switch end := usableUntil(key, use); {
	case key.Revoked(at):
		return errors.New("it has been revoked; remove or replace it")
	case end.IsZero():
		return errors.New("it has no subkey for this purpose; export it with all its subkeys")
	case end.Before(at):
		return fmt.Errorf("it has expired on %s; install an export with a later date, or remove it", end.UTC().Format(time.DateOnly))
	}
	return errors.New("it is not valid yet; check the clock")
}
