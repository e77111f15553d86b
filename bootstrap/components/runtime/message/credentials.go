package message

import (
	"bytes"
	"net/url"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
)

func setMarks(part *service.Message, marks url.Values) {
	if len(marks) == 0 {
		part.MetaDelete(credential.MetaKey)
		return
	}
	part.MetaSetMut(credential.MetaKey, marks.Encode())
}

// HasCredential reports whether a metadata value of the first part is marked as a credential of the sender.
func HasCredential(batch ports.Batch, name string) bool {
	return strings.Contains("&"+batch.Meta(credential.MetaKey), "&"+url.QueryEscape(name)+"=")
}

// DropCredentials implements ports.Batch.
func (b *Batch) DropCredentials(except map[string]bool) (dropped bool) {
	for i := range b.messages {
		marked := MetaText(b.messages[i], credential.MetaKey)
		if marked == "" {
			continue
		}
		marks, _ := url.ParseQuery(marked) // it returns all that it can read
		for name := range marks {
			if except[strings.ToLower(name)] || except[credential.AllNames] {
				continue
			}
			b.unshare()
			if credential.Checksum(MetaText(b.messages[i], name)) == marks.Get(name) {
				b.messages[i].MetaDelete(name)
			}
			marks.Del(name)
			setMarks(b.messages[i], marks)
			dropped = true
		}
	}
	return dropped
}

// WithoutCredentials implements ports.Codec.
func (c Codec) WithoutCredentials(payload []byte) ([]byte, error) {
	if !bytes.Contains(payload, []byte(credential.MetaKey)) {
		return payload, nil
	}
	batches, err := c.Unmarshal(payload)
	if err != nil {
		return nil, err
	}
	for _, batch := range batches {
		batch.(*Batch).DropCredentials(nil)
	}
	return c.Marshal(batches, c.Format(payload))
}
