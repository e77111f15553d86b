package pgp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	day = 24 * time.Hour
	// expiryNotice is how long before its expiry a key is reported.
	expiryNotice = 30 * day
)

type encrypter struct {
	service
	recipients, signers *keyFile
	armor               bool
	logger              *slog.Logger
	// surveyed is when Process last looked for keys that expire soon.
	surveyed time.Time // guarded by mu
}

func newEncrypter(options *component.Config, env component.Env) (*encrypter, error) {
	if options.Has("key-passphrase") && !options.Has("sign-key-file") {
		options.Errorf("key-passphrase", "has no effect without sign-key-file")
	}
	config := readConfig(options)
	if options.Bool("compress") {
		config.DefaultCompressionAlgo = packet.CompressionZIP
	}
	return &encrypter{
		service: service{config: config}, armor: options.Bool("armor"), logger: env.Logger.With("component", env.Path),
		recipients: readKeys(options, "key-file", false), signers: readKeys(options, "sign-key-file", true),
	}, nil
}

// keySet has the keys for one message.
type keySet struct{ recipients, signers openpgp.EntityList }

// keysAt returns the keys to use at a time. The caller holds mu.
func (e *encrypter) keysAt(at time.Time) (keys keySet, err error) {
	if err = refresh(e.recipients, e.signers); err == nil {
		keys.recipients, err = e.usable(e.recipients, at, (*openpgp.Entity).EncryptionKey)
	}
	if err == nil {
		keys.signers, err = e.usable(e.signers, at, ownSigningKey)
	}
	return keys, err
}

// usable leaves out an unusable key only if its owner has another. Otherwise a message might be encrypted for everyone but the partner.
func (e *encrypter) usable(file *keyFile, at time.Time, subkey purpose) (openpgp.EntityList, error) {
	keys := slices.DeleteFunc(slices.Clone(file.keys), func(key *openpgp.Entity) bool {
		_, found := subkey(key, at, e.config)
		return !found
	})
	for _, key := range file.keys {
		if !slices.ContainsFunc(keys, func(other *openpgp.Entity) bool { return key == other || sameOwner(key, other) }) {
			return nil, fmt.Errorf("the key %s in %s cannot be used: %w", fingerprint(key), file.path, whyUnusable(key, subkey, at))
		}
	}
	return keys, nil
}

// sameOwner reports whether two keys share a user id or an email address.
func sameOwner(a, b *openpgp.Entity) bool {
	for _, x := range a.Identities {
		for _, y := range b.Identities {
			if x.Name == y.Name || x.UserId.Email != "" && strings.EqualFold(x.UserId.Email, y.UserId.Email) {
				return true
			}
		}
	}
	return false
}

// checkExpiry returns an error with the day on which the keys stop working, if that is soon. The caller holds mu.
func (e *encrypter) checkExpiry(now time.Time) error {
	for ahead, midnight := time.Duration(0), now.UTC().Truncate(day); ahead <= expiryNotice; ahead += day {
		if _, err := e.keysAt(midnight.Add(ahead + day)); err != nil {
			return fmt.Errorf("from %s, %w", midnight.Add(ahead).Format(time.DateOnly), err)
		}
	}
	return nil
}

// Survey implements component.Surveyor. It only warns, because the expiry of one key must not keep a node from starting.
func (e *encrypter) Survey() []component.Finding {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.checkExpiry(time.Now()); err != nil {
		return []component.Finding{{Option: "keys", Message: err.Error(), Warning: true}}
	}
	return nil
}

// currentKeys returns the keys to use now, and warns once a day of one that expires soon.
func (e *encrypter) currentKeys() (keySet, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	keys, err := e.keysAt(now)
	if err == nil && now.Sub(e.surveyed) >= day {
		e.surveyed = now
		if err := e.checkExpiry(now); err != nil {
			e.logger.Warn("a PGP key expires soon", "error", redact.Verbatim(err))
		}
	}
	return keys, err
}

// Process implements component.Service. A key that cannot be used is no failure of the content.
func (e *encrypter) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	keys, err := e.currentKeys()
	if err != nil {
		return nil, err
	}
	for _, part := range parts {
		if content, err := e.encrypt(part, keys); err != nil {
			part.Err = fmt.Errorf("encrypt: %w", err)
		} else {
			part.Content = content
		}
	}
	return parts, nil
}

func (e *encrypter) encrypt(part *component.Message, keys keySet) ([]byte, error) {
	var packets bytes.Buffer
	packets.Grow(len(part.Content) + len(part.Content)/100) // The rest is for the headers of the packets.
	e.mu.Lock()
	plain, err := openpgp.Encrypt(&packets, keys.recipients, nil, keys.signers, &openpgp.FileHints{FileName: part.Meta("fs_name")}, e.config)
	e.mu.Unlock()
	if err == nil {
		err = writeAndClose(plain, part.Content)
	}
	if err != nil || !e.armor {
		return packets.Bytes(), err
	}
	return withArmor(openpgp.MessageType, packets.Bytes())
}

// withArmor writes the checksum too, which the library omits in signatures. Without it GnuPG 2.2 misreads a block whose size is a multiple of three.
func withArmor(kind string, packets []byte) ([]byte, error) {
	var text bytes.Buffer
	armored, err := armor.Encode(&text, kind, nil)
	if err == nil {
		err = writeAndClose(armored, packets)
	}
	return append(text.Bytes(), '\n'), err
}

// writeAndClose writes in pieces, because each layer of the library copies a whole write into a buffer of its own.
func writeAndClose(w io.WriteCloser, content []byte) error {
	for piece := range slices.Chunk(content, 32<<10) {
		if _, err := w.Write(piece); err != nil {
			return errors.Join(err, w.Close())
		}
	}
	return w.Close()
}
