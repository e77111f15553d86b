package pgp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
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
		if signed, err := s.sign(part.Content, keys.signers); err != nil {
			part.Err = fmt.Errorf("sign: %w", err)
		} else {
			part.Content = signed
		}
	}
	return parts, nil
}

func (s *signer) sign(content []byte, signers openpgp.EntityList) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.form == "cleartext" {
		return s.signCleartext(content, signers)
	}
	var signature bytes.Buffer
	if err := openpgp.DetachSign(&signature, signers, bytes.NewReader(content), s.config); err != nil || s.form == "detached-binary" {
		return signature.Bytes(), err
	}
	return withArmor(openpgp.SignatureType, signature.Bytes())
}

func (s *signer) signCleartext(content []byte, signers openpgp.EntityList) ([]byte, error) {
	var keys []*packet.PrivateKey
	for _, owner := range signers {
		key, valid := owner.SigningKey(time.Now(), s.config)
		if !valid {
			return nil, fmt.Errorf("the key %s has expired", fingerprint(owner))
		}
		keys = append(keys, key.PrivateKey)
	}
	var signed bytes.Buffer
	text, err := clearsign.EncodeMulti(&signed, keys, s.config)
	if err != nil {
		return nil, err
	}
	if err := writeAndClose(text, bytes.TrimSuffix(content, []byte("\n"))); err != nil { // the format ends the last line
		return nil, err
	}
	end := bytes.LastIndex(signed.Bytes(), []byte("-----BEGIN "+openpgp.SignatureType))
	signature, err := unarmor(signed.Bytes()[end:])
	if err == nil {
		signature, err = withArmor(openpgp.SignatureType, signature)
	}
	headers, body := cutHeaders(signed.Bytes()[:end])
	return slices.Concat(headers, withLineEnds(body, content), signature), err
}

// verifier is a decrypter without private keys.
type verifier struct{ *decrypter }

func newVerifier(options *component.Config, _ component.Env) (*verifier, error) {
	return &verifier{withKeys(options, &keyFile{}, readKeys(options, "key-file", false))}, nil
}

// Process implements component.Service. A part that fails keeps its content.
func (v *verifier) Process(ctx context.Context, parts []*component.Message) ([]*component.Message, error) {
	return v.process(ctx, parts, (*decrypter).verify)
}

const beginCleartext = "-----BEGIN PGP SIGNED MESSAGE-----"

// verify returns the content of a signed message. The caller holds mu.
func (d *decrypter) verify(data []byte) (content []byte, sender string, err error) {
	if text := bytes.TrimSpace(withoutMark(data)); bytes.HasPrefix(text, []byte(beginCleartext)) {
		return d.verifyCleartext(text)
	}
	content, message, err := d.read(data)
	if errors.Is(err, errNotPGP) {
		return nil, "", errUnsigned
	} else if err != nil {
		return nil, "", fmt.Errorf("it is not signed, or the signed message cannot be read: %w", err)
	}
	sender, err = d.signerOf(message)
	return content, sender, err
}

func (d *decrypter) verifyCleartext(content []byte) (text []byte, sender string, err error) {
	text, block, err := readCleartext(content)
	if err != nil {
		return nil, "", err
	}
	message, err := openpgp.VerifyDetachedSignatureReader(d.senders.keys, bytes.NewReader(block.Bytes), block.ArmoredSignature.Body, d.config)
	if errors.Is(err, pgperrors.ErrUnknownIssuer) { // the library has skipped all signatures
		return nil, "", errOldSignature
	}
	if err == nil {
		_, err = io.Copy(io.Discard, message.UnverifiedBody)
	}
	if err == nil {
		sender, err = d.signerOf(message)
	}
	return text, sender, err
}

func readCleartext(content []byte) ([]byte, *clearsign.Block, error) {
	block, rest := clearsign.Decode(content)
	if block == nil || !isPadding(rest) {
		return nil, nil, errors.New("it is not exactly one text with a cleartext signature and no header but Hash")
	}
	_, body := cutHeaders(content)
	return withLineEnds(append(block.Plaintext, '\n'), body), block, nil
}

// withoutSignature returns the content of a signed message without verifying it, and any other data as it is. The caller holds mu.
func (d *decrypter) withoutSignature(data []byte) ([]byte, error) {
	switch text := bytes.TrimSpace(withoutMark(data)); {
	case bytes.HasPrefix(text, []byte(beginCleartext)):
		content, _, err := readCleartext(text)
		return content, err
	case isBinary(text), bytes.HasPrefix(text, []byte("-----BEGIN "+openpgp.MessageType)):
		if content, message, err := d.read(data); message != nil && message.IsSigned {
			return content, err
		}
	}
	return data, nil
}

// cutHeaders cuts a message with a cleartext signature after its first empty line.
func cutHeaders(message []byte) (headers, body []byte) {
	end := 0
	for line := range bytes.Lines(message) {
		if end += len(line); len(bytes.TrimSpace(line)) == 0 {
			break
		}
	}
	return message[:end], message[end:]
}

// withLineEnds restores the CR of each line that has one in the original. GnuPG keeps it, but the library removes it.
func withLineEnds(text, original []byte) (restored []byte) {
	for line := range bytes.Lines(text) {
		var was []byte
		was, original, _ = bytes.Cut(original, []byte("\n"))
		if bare, ended := bytes.CutSuffix(line, []byte("\n")); ended && bytes.HasSuffix(was, []byte("\r")) {
			restored, line = append(restored, bare...), []byte("\r\n")
		}
		restored = append(restored, line...)
	}
	return restored
}
