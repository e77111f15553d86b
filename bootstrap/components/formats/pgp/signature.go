package pgp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/understudy-ha/understudy/plugins/component"
)

// signer is an encrypter without recipients.
type signer struct {
	encrypter
	form string
}

func newSigner(options *component.Config, env component.Env) (*signer, error) {
	return &signer{form: options.String("form"), encrypter: encrypter{
		service: service{config: readConfig(options)}, logger: env.Logger.With("component", env.Path),
		recipients: &keyFile{}, signers: readKeys(options, "key-file", true),
	}}, nil
}

// Process implements component.Service.
func (s *signer) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	keys, err := s.currentKeys()
	if err != nil {
		return nil, err
	}
	for _, part := range parts {
		var signed bytes.Buffer
		if err := s.sign(&signed, part.Content, keys.signers); err != nil {
			part.Err = fmt.Errorf("sign: %w", err)
			continue
		}
		if s.form != "detached-binary" {
			signed.WriteByte('\n')
		}
		part.Content = signed.Bytes()
	}
	return parts, nil
}

func (s *signer) sign(out io.Writer, content []byte, signers openpgp.EntityList) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.form {
	case "detached":
		return openpgp.ArmoredDetachSign(out, signers, bytes.NewReader(content), &openpgp.SignParams{Config: s.config})
	case "detached-binary":
		return openpgp.DetachSign(out, signers, bytes.NewReader(content), s.config)
	}
	var keys []*packet.PrivateKey
	for _, owner := range signers {
		key, valid := owner.SigningKey(time.Now(), s.config)
		if !valid {
			return fmt.Errorf("the key %s has expired", fingerprint(owner))
		}
		keys = append(keys, key.PrivateKey)
	}
	text, err := clearsign.EncodeMulti(out, keys, s.config)
	if err != nil {
		return err
	}
	return writeAndClose(text, bytes.TrimSuffix(content, []byte("\n"))) // the format ends the last line
}

// verifier is a decrypter without private keys.
type verifier struct{ decrypter }

func newVerifier(options *component.Config, _ component.Env) (*verifier, error) {
	v := &verifier{decrypter{service: service{config: readConfig(options)}, senders: readKeys(options, "key-file", false)}}
	v.config.Time = func() time.Time { return time.Now().Add(clockSkew) }
	return v, nil
}

// Process implements component.Service. A part that fails keeps its content.
func (v *verifier) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := refresh(v.senders); err != nil {
		return nil, err
	}
	for _, part := range parts {
		text, sender, err := v.verify(part.Content)
		if delete(part.Metadata, metaSigner); err != nil {
			part.Err = component.Content(fmt.Errorf("the message is not accepted: %w", err))
		} else {
			part.Content, part.Metadata[metaSigner] = text, sender
		}
	}
	return parts, nil
}

func (v *verifier) verify(content []byte) (text []byte, sender string, err error) {
	block, rest := clearsign.Decode(content)
	if block == nil || len(bytes.TrimSpace(rest)) > 0 || !bytes.HasPrefix(bytes.TrimSpace(content), []byte("-----BEGIN PGP SIGNED MESSAGE-----")) {
		return nil, "", errors.New("it is not exactly one text with a cleartext signature")
	}
	message, err := openpgp.VerifyDetachedSignatureReader(v.senders.keys, bytes.NewReader(block.Bytes), block.ArmoredSignature.Body, v.config)
	if err == nil {
		_, err = io.Copy(io.Discard, message.UnverifiedBody)
	}
	if err == nil {
		sender, err = v.signerOf(message)
	}
	return append(block.Plaintext, '\n'), sender, err
}
