package pgp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/understudy-ha/understudy/plugins/component"
)

// expiryNotice is how long before its expiry a key is reported.
const expiryNotice = 30 * 24 * time.Hour

type encrypter struct {
	service
	recipients, signers openpgp.EntityList
	armor               bool
}

func newEncrypter(options *component.Config, _ component.Env) (*encrypter, error) {
	if options.Has("key-passphrase") && !options.Has("sign-key-file") {
		options.Errorf("key-passphrase", "has no effect without sign-key-file")
	}
	return &encrypter{
		service: service{config: readConfig(options)}, armor: options.Bool("armor"),
		recipients: readKeys(options, "key-file", false), signers: readKeys(options, "sign-key-file", true),
	}, nil
}

// checkKeys returns why a key cannot be used at a time.
func (e *encrypter) checkKeys(at time.Time) error {
	const remedy = "replace a key that has expired or was revoked, and for an old kind of key set legacy-algorithms: true"
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, key := range e.recipients {
		if _, usable := key.EncryptionKey(at, e.config); !usable {
			return fmt.Errorf("the key %s in key-file cannot encrypt on %s: %s", fingerprint(key), at.Format(time.DateOnly), remedy)
		}
	}
	for _, key := range e.signers {
		if _, usable := key.SigningKey(at, e.config); !usable {
			return fmt.Errorf("the key %s in sign-key-file cannot sign on %s: %s", fingerprint(key), at.Format(time.DateOnly), remedy)
		}
	}
	return nil
}

// Survey implements component.Surveyor. It only warns, because the expiry of one key must not keep a node from starting.
func (e *encrypter) Survey() []component.Finding {
	if err := cmp.Or(e.checkKeys(time.Now()), e.checkKeys(time.Now().Add(expiryNotice))); err != nil {
		return []component.Finding{{Option: "key-file", Message: err.Error(), Warning: true}}
	}
	return nil
}

// Process implements component.Service. A key that cannot be used is no failure of the content.
func (e *encrypter) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	if err := e.checkKeys(time.Now()); err != nil {
		return nil, err
	}
	for _, part := range parts {
		if content, err := e.encrypt(part); err != nil {
			part.Err = fmt.Errorf("encrypt: %w", err)
		} else {
			part.Content = content
		}
	}
	return parts, nil
}

func (e *encrypter) encrypt(part *component.Message) ([]byte, error) {
	var packets, text bytes.Buffer
	e.mu.Lock()
	plain, err := openpgp.Encrypt(&packets, e.recipients, nil, e.signers, &openpgp.FileHints{FileName: part.Meta("fs_name")}, e.config)
	e.mu.Unlock()
	if err == nil {
		err = writeAndClose(plain, part.Content)
	}
	if err != nil || !e.armor {
		return packets.Bytes(), err
	}
	armored, err := armor.Encode(&text, openpgp.MessageType, nil)
	if err == nil {
		err = writeAndClose(armored, packets.Bytes())
	}
	return append(text.Bytes(), '\n'), err
}

func writeAndClose(w io.WriteCloser, content []byte) error {
	_, err := w.Write(content)
	return errors.Join(err, w.Close())
}
