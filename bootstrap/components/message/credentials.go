package message

import (
	"bytes"
	"hash/crc32"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// metaCredentials is the metadata that lists which other metadata are credentials of the sender. It has the form of a URL's query: each
// name with a checksum of its value, so that a value which the workflow has replaced is not taken for the sender's.
const metaCredentials = "http_server_credentials"

var (
	_ ports.CredentialCarrier = (*Batch)(nil)
	_ ports.CredentialCodec   = Codec{}
)

// credentialEndings end the names of headers and parameters that carry a credential, in lower case and without - and _.
var credentialEndings = []string{
	"authorization", "authentication", "auth", "cookie", "password", "passwd", "pwd", "passphrase", "secret", "token", "jwt", "assertion",
	"credential", "credentials", "signature", "signature256", "hmacsha256", "sig", "sessionid",
	"apikey", "accesskey", "authkey", "secretkey", "privatekey", "subscriptionkey", "functionskey",
}

var withoutSeparators = strings.NewReplacer("-", "", "_", "")

// IsCredential reports whether a header or a parameter with this name carries a credential.
func IsCredential(name string) bool {
	plain := withoutSeparators.Replace(strings.ToLower(name))
	return slices.ContainsFunc(credentialEndings, func(ending string) bool { return strings.HasSuffix(plain, ending) })
}

// MarkCredentials declares that the metadata with these names, and no others, are credentials of the sender.
func MarkCredentials(part *service.Message, names []string) {
	marks := url.Values{}
	for _, name := range names {
		marks.Set(name, checksum(MetaText(part, name)))
	}
	setMarks(part, marks)
}

func setMarks(part *service.Message, marks url.Values) {
	if len(marks) == 0 {
		part.MetaDelete(metaCredentials)
		return
	}
	part.MetaSetMut(metaCredentials, marks.Encode())
}

func checksum(value string) string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(value))), 36)
}

// HasCredential reports whether a metadata value of the first part is marked as a credential of the sender.
func HasCredential(batch ports.Batch, name string) bool {
	return strings.Contains("&"+batch.Meta(metaCredentials), "&"+url.QueryEscape(name)+"=")
}

// DropCredentials implements ports.CredentialCarrier.
func (b *Batch) DropCredentials(except map[string]bool) (dropped bool) {
	for i := range b.messages {
		marked := MetaText(b.messages[i], metaCredentials)
		if marked == "" {
			continue
		}
		marks, _ := url.ParseQuery(marked) // it returns all that it can read
		for name := range marks {
			if except[strings.ToLower(name)] {
				continue
			}
			b.unshare()
			if checksum(MetaText(b.messages[i], name)) == marks.Get(name) {
				b.messages[i].MetaDelete(name)
			}
			marks.Del(name)
			setMarks(b.messages[i], marks)
			dropped = true
		}
	}
	return dropped
}

// WithoutCredentials implements ports.CredentialCodec.
func (c Codec) WithoutCredentials(payload []byte) ([]byte, error) {
	if !bytes.Contains(payload, []byte(metaCredentials)) {
		return payload, nil
	}
	batches, err := c.Unmarshal(payload)
	if err != nil {
		return nil, err
	}
	for _, batch := range batches {
		batch.(*Batch).DropCredentials(nil)
	}
	return c.Marshal(batches, c.Forms(payload))
}
