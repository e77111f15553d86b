// Package pgp has the services pgp_encrypt and pgp_decrypt.
package pgp

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definitions of the services.
func Components() []component.Definition {
	common := []component.Option{
		{Name: "key-passphrase", Type: component.TypeString, Secret: true, Doc: "The passphrase of your private key."},
		{Name: "legacy-algorithms", Type: component.TypeBool, Default: "false", Doc: "Also accept DSA, ElGamal, RSA with 1024 bits, SHA-1, and keys without usage flags."},
	}
	return []component.Definition{
		component.DefineService(component.Spec{
			Name: "pgp_encrypt", Summary: "Encrypts the content with OpenPGP, and can sign it.", Capabilities: component.Capabilities{Pure: true},
			Options: append([]component.Option{
				{Name: "key-file", Type: component.TypeFile, Required: true, Example: "partner.asc", Doc: "The public keys of the recipients. Each of them can decrypt the message."},
				{Name: "armor", Type: component.TypeBool, Default: "false", Doc: "Write text (`-----BEGIN PGP MESSAGE-----`) instead of binary data."},
				{Name: "sign-key-file", Type: component.TypeFile, Doc: "Your private key, with which the message is signed."},
			}, common...),
		}, newEncrypter),
		component.DefineService(component.Spec{
			Name: "pgp_decrypt", Summary: "Decrypts an OpenPGP message, and can verify its signature.", Capabilities: component.Capabilities{Pure: true},
			Options: append([]component.Option{
				{Name: "key-file", Type: component.TypeFile, Required: true, Example: "private.asc", Doc: "Your private keys."},
				{Name: "verify-key-file", Type: component.TypeFile, Doc: "The public keys of the senders. A message fails unless one of them has signed it."},
				{Name: "max-size", Type: component.TypeSize, Default: "60MiB", Doc: "The largest content after decryption and decompression."},
			}, common...),
		}, newDecrypter),
	}
}

// service is what both services have in common.
type service struct {
	config *packet.Config
	// mu is locked while keys are used, because the library caches its checks in them.
	mu sync.Mutex
}

// Open implements component.Component.
func (*service) Open(context.Context) error { return nil }

// Close implements component.Component.
func (*service) Close(context.Context) error { return nil }

func readConfig(options *component.Config) *packet.Config {
	config := &packet.Config{DefaultCipher: packet.CipherAES256, NonDeterministicSignaturesViaNotation: new(false)}
	if options.Bool("legacy-algorithms") {
		config.MinRSABits, config.InsecureAllowAllKeyFlagsWhenMissing = 1023, true
		config.RejectPublicKeyAlgorithms, config.RejectMessageHashAlgorithms = map[packet.PublicKeyAlgorithm]bool{}, map[crypto.Hash]bool{crypto.MD5: true}
	}
	return config
}

// readKeys returns the keys in the file of an option, or nil if that is not set. Private keys are unlocked.
func readKeys(options *component.Config, option string, private bool) openpgp.EntityList {
	file := options.Path(option)
	if file == "" {
		if options.Has(option) { // an empty variable must not turn a signature off
			options.Errorf(option, "is empty; want the name of a file")
		}
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		options.Errorf(option, "%v", err)
		return nil
	}
	var keys openpgp.EntityList
	packets, err := unarmor(text)
	if err == nil {
		keys, err = openpgp.ReadKeyRing(bytes.NewReader(packets))
	}
	if len(keys) == 0 || err != nil {
		options.Errorf(option, "%s has no usable OpenPGP key (%v); export one with gpg --export or --export-secret-keys", file, cmp.Or(err, io.EOF))
	} else if count := countKeys(packets); count > len(keys) {
		options.Errorf(option, "%s has %d keys, but only %d can be read; remove or replace the others", file, count, len(keys))
	}
	for _, key := range keys {
		if private && key.PrivateKey == nil {
			options.Errorf(option, "%s has only the public part of the key %s; export it with gpg --export-secret-keys", file, fingerprint(key))
		} else if private && key.DecryptPrivateKeys([]byte(options.String("key-passphrase"))) != nil {
			options.Errorf("key-passphrase", "is missing or wrong for the key %s in %s", fingerprint(key), file)
		}
	}
	return keys
}

// countKeys also counts the damaged and unsupported keys, which the library skips without an error.
func countKeys(packets []byte) (count int) {
	const secretKeyTag, publicKeyTag = 5, 6
	for reader := packet.NewOpaqueReader(bytes.NewReader(packets)); ; {
		next, err := reader.Next()
		if err != nil {
			return count
		}
		if next.Tag == secretKeyTag || next.Tag == publicKeyTag {
			count++
		}
	}
}

func fingerprint(key *openpgp.Entity) string { return fmt.Sprintf("%X", key.PrimaryKey.Fingerprint) }

// unarmor returns the packets of binary data, or those of all armored blocks in a text.
func unarmor(data []byte) ([]byte, error) {
	if data = bytes.TrimPrefix(data, []byte("\uFEFF")); len(data) > 0 && data[0]&0x80 != 0 { // each packet begins with this bit
		return data, nil
	}
	const begin = "-----BEGIN PGP "
	var packets bytes.Buffer
	for _, text := range bytes.Split(data, []byte(begin))[1:] {
		block, err := armor.Decode(io.MultiReader(strings.NewReader(begin), bytes.NewReader(text)))
		if err == nil {
			_, err = packets.ReadFrom(block.Body)
		}
		if err != nil {
			return nil, fmt.Errorf("the armor is damaged: %w", err)
		}
	}
	if packets.Len() == 0 {
		return nil, errors.New("it is not OpenPGP data")
	}
	return packets.Bytes(), nil
}
