package signature

import (
	"cmp"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/understudy-ha/understudy/plugins/component"
)

// OptionName is the name of Option.
const OptionName = "signature"

const (
	schemeStandard = "standard-webhooks"
	schemeGitHub   = "github"
	schemeStripe   = "stripe"
	schemeHMAC     = "hmac"
)

var algorithms = map[string]func() hash.Hash{"sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New}

// Option describes the option of a consumer.
func Option() component.Option {
	const text = component.TypeString
	return component.Option{Name: OptionName, Type: component.TypeObject, Doc: "The [signature](http-logins.md#signatures) that each request needs.", Options: []component.Option{
		{ // Without a required option, Benthos would make an empty signature of an absent one.
			Name: "scheme", Type: text, Required: true, Example: schemeGitHub, Choices: []string{schemeStandard, schemeGitHub, schemeStripe, schemeHMAC},
			Doc: "How the sender signs.",
		},
		{Name: "secret", Type: text, Secret: true, Doc: "Required: the shared secret, as its issuer shows it."},
		{Name: "previous_secret", Type: text, Secret: true, Doc: "A second secret that is accepted during a rotation. It may be empty."},
		{Name: "tolerance", Type: component.TypeDuration, Default: "5m", Min: "1s", Doc: "How far a signed timestamp may be from the node's clock, in either direction."},
		{Name: "header", Type: text, Doc: "Required for `hmac`: the header with the signature."},
		{Name: "prefix", Type: text, Doc: "For `hmac`: the text before the signature, such as `sha256=`."},
		{Name: "algorithm", Type: text, Default: "sha256", Choices: []string{"sha1", "sha256", "sha512"}, Doc: "For `hmac`: the hash function."},
		{Name: "timestamp_header", Type: text, Doc: "For `hmac`: a header with seconds or milliseconds since 1970, or with a date as in RFC 3339 or HTTP."},
		{Name: "signed_text", Type: text, Doc: "For `hmac`: what is signed, with `{body}`, `{timestamp}` and `{header:NAME}`. " +
			"The default is `{body}`, or `{timestamp}.{body}` with `timestamp_header`."},
	}}
}

// SignerOption describes the option of a producer.
func SignerOption() component.Option {
	const text = component.TypeString
	return component.Option{Name: OptionName, Type: component.TypeObject, Doc: "The [signature](http-logins.md#signed-requests) of a webhook.", Options: []component.Option{
		{
			Name: "scheme", Type: text, Required: true, Example: schemeStandard, Choices: []string{schemeStandard, schemeGitHub, schemeStripe, schemeHMAC},
			Doc: "How the sender signs.",
		},
		{Name: "secret", Type: text, Secret: true, Doc: "Required: the shared secret, as its issuer shows it."},
		{Name: "previous_secret", Type: text, Secret: true, Doc: "For `standard-webhooks` and `stripe`: the secret of a second signature. It may be empty."},
		{Name: "header", Type: text, Doc: "Required for `hmac`: the header with the signature."},
		{Name: "prefix", Type: text, Doc: "For `hmac`: the text before the signature, such as `sha256=`."},
		{Name: "encoding", Type: text, Default: "hex", Choices: []string{"hex", "base64"}, Doc: "For `hmac`: how the signature is written."},
		{Name: "algorithm", Type: text, Default: "sha256", Choices: []string{"sha1", "sha256", "sha512"}, Doc: "For `hmac`: the hash function."},
		{Name: "timestamp_header", Type: text, Doc: "For `hmac`: a header for the seconds since 1970."},
		{Name: "signed_text", Type: text, Doc: "For `hmac`: what is signed, with `{body}`, `{timestamp}` and `{header:NAME}`. " +
			"The default is `{body}`, or `{timestamp}.{body}` with `timestamp_header`."},
	}}
}

// Read returns the Verifier for the options of a consumer, or nil if they have no signature. It reports errors to the options.
func Read(consumer *component.Config) *Verifier {
	if !consumer.Has(OptionName) {
		return nil
	}
	options := consumer.Object(OptionName)
	v := &Verifier{scheme: readScheme(options), hash: algorithms[options.String("algorithm")], tolerance: options.Duration("tolerance")}
	if options.Has("tolerance") && !isVersioned(options) && options.String("timestamp_header") == "" {
		options.Errorf("tolerance", "has no effect, because this signature covers no timestamp; remove it")
	}
	v.keys = readKeys(options)
	return v
}

// ReadSigner returns the Signer for the options of a producer, or nil if they have no signature. It reports errors to the options.
func ReadSigner(producer *component.Config) *Signer {
	if !producer.Has(OptionName) {
		return nil
	}
	options := producer.Object(OptionName)
	s := &Signer{scheme: readScheme(options), hash: algorithms[options.String("algorithm")], keys: readKeys(options)}
	if len(s.keys) > 1 && !isVersioned(options) {
		options.Errorf("previous_secret", "this scheme has room for only one signature; let the receiver accept both secrets during a rotation")
	}
	if !httpguts.ValidHeaderFieldValue(options.String("prefix")) {
		options.Errorf("prefix", "want a text without control characters")
	}
	return s
}

// isVersioned reports whether the scheme is one with a timestamp and a list of versioned signatures.
func isVersioned(options *component.Config) bool {
	return options.String("scheme") == schemeStandard || options.String("scheme") == schemeStripe
}

func readKeys(options *component.Config) (keys [][]byte) {
	if options.String("secret") == "" {
		options.Errorf("secret", "is missing or empty, so anybody could sign; want the secret that sender and receiver share")
	}
	for _, name := range []string{"secret", "previous_secret"} {
		if options.String(name) != "" {
			keys = append(keys, readKey(options, name))
		}
	}
	return keys
}

func readScheme(options *component.Config) scheme {
	name := options.String("scheme")
	for _, option := range []string{"header", "prefix", "encoding", "algorithm", "timestamp_header", "signed_text"} {
		if name != schemeHMAC && options.Has(option) {
			options.Errorf(option, "applies only to scheme: hmac")
		}
	}
	switch name {
	case schemeStandard:
		return standardWebhooks()
	case schemeGitHub:
		return gitHub()
	case schemeStripe:
		return stripe()
	case schemeHMAC:
		return readPlain(options)
	}
	return scheme{} // the option has an error
}

func readPlain(options *component.Config) scheme {
	header, timestamp := options.String("header"), options.String("timestamp_header")
	if !httpguts.ValidHeaderFieldName(header) {
		options.Errorf("header", "want the name of the header with the signature, such as X-Signature")
	}
	if timestamp != "" && !httpguts.ValidHeaderFieldName(timestamp) {
		options.Errorf("timestamp_header", "want the name of a header, such as X-Timestamp")
	}
	usual := placeBody
	if timestamp != "" {
		usual = placeTimestamp + "." + placeBody
	}
	text := signedText(cmp.Or(options.String("signed_text"), usual))
	if err := text.validate(timestamp != ""); err != nil {
		options.Errorf("signed_text", "%v", err)
	}
	encode := hex.EncodeToString
	if options.Has("encoding") && options.String("encoding") == "base64" { // only a producer has the option
		encode = base64.StdEncoding.EncodeToString
	}
	return plain(header, options.String("prefix"), timestamp, text, encode)
}

// readKey returns the key for a secret. Only Standard Webhooks encodes it; Stripe's secrets look the same, but are used as text.
func readKey(options *component.Config, name string) []byte {
	secret := options.String(name)
	if options.String("scheme") != schemeStandard {
		return []byte(secret)
	}
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(secret, "whsec_"), "="))
	if err != nil || len(key) == 0 {
		options.Errorf(name, "want whsec_ and a key in base64, as sender and receiver share it")
	}
	return key
}
