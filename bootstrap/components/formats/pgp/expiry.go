package pgp

import (
	"os"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// never is later than any expiry that OpenPGP can express.
var never = time.Unix(1<<33, 0)

// KeyOption is an option of a service that names a file of keys.
type KeyOption struct {
	Service, Name string
	// signs is set for keys that make or verify signatures.
	signs bool
	// receives is set if the file may keep expired keys, for the sake of older messages.
	receives bool
}

// KeyOptions returns all such options.
func KeyOptions() []KeyOption {
	return []KeyOption{
		{"pgp_encrypt", "key-file", false, false}, {"pgp_encrypt", "sign-key-file", true, false}, {"pgp_sign", "key-file", true, false},
		{"pgp_decrypt", "key-file", false, true}, {"pgp_decrypt", "verify-key-file", true, true}, {"pgp_verify", "key-file", true, true},
	}
}

// Expiry returns the first key of a file that expires without a successor of the same owner. The time is zero if there is none, or if
// the file cannot be read, which the service reports.
func (o KeyOption) Expiry(path string) (name string, first time.Time) {
	use := (*openpgp.Entity).EncryptionKey
	if o.signs {
		use = (*openpgp.Entity).SigningKey
	}
	text, _ := os.ReadFile(path)
	keys, _ := parseKeys(path, text)
	for _, key := range keys {
		end := usableUntil(key, use)
		for _, other := range keys {
			if sameOwner(key, other) && usableUntil(other, use).After(end) {
				end = never
			}
		}
		if end.IsZero() || end.Equal(never) || o.receives && end.Before(time.Now()) {
			continue
		}
		if first.IsZero() || end.Before(first) {
			name, first = "of the PGP key "+fingerprint(key), end
		}
	}
	return name, first
}

// usableUntil returns the last time at which a key of parseKeys serves a purpose, or zero if it does not serve it at all.
func usableUntil(key *openpgp.Entity, use purpose) (last time.Time) {
	ends := []time.Time{never}
	add := func(public *packet.PublicKey, signatures []*packet.VerifiableSignature) {
		for _, signature := range signatures {
			if seconds := signature.Packet.KeyLifetimeSecs; seconds != nil && *seconds > 0 {
				ends = append(ends, public.CreationTime.Add(time.Duration(*seconds-1)*time.Second))
			}
		}
	}
	add(key.PrimaryKey, key.DirectSignatures)
	for _, identity := range key.Identities {
		add(key.PrimaryKey, identity.SelfCertifications)
	}
	for _, subkey := range key.Subkeys {
		add(subkey.PublicKey, subkey.Bindings)
	}
	for _, end := range ends {
		if _, found := use(key, end, withLegacy(packet.Config{})); found && end.After(last) {
			last = end
		}
	}
	return last
}
