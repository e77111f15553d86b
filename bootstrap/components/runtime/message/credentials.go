package message

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/plugins/component"
)

func setMarks(part *service.Message, marks url.Values) {
	if len(marks) == 0 {
		part.MetaDelete(credential.MetaKey)
		return
	}
	part.MetaSetMut(credential.MetaKey, marks.Encode())
}

// isCredential reports whether a marked value is still the sender's, or is one that an operator has put in its place.
func isCredential(part *service.Message, marks url.Values, name string) bool {
	return marks.Get(name) == "" || marks.Get(name) == credential.Checksum(MetaText(part, name))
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
			if isCredential(b.messages[i], marks, name) {
				b.messages[i].MetaDelete(name)
			}
			marks.Del(name)
			setMarks(b.messages[i], marks)
			dropped = true
		}
	}
	return dropped
}

// WithoutCredentials implements ports.Codec. Their names stay, so that no step runs without a credential that it reads.
func (c Codec) WithoutCredentials(payload []byte) ([]byte, error) {
	return c.editCredentials(payload, func(part *service.Message, marks url.Values, name string) {
		if isCredential(part, marks, name) {
			part.MetaDelete(name)
			marks.Set(name, "")
		} else {
			marks.Del(name)
		}
	})
}

// WithCredentials undoes WithoutCredentials for those that have one value in another payload of the message. It calls other only if needed.
func (c Codec) WithCredentials(payload []byte, other func() []byte) []byte {
	known := sync.OnceValue(func() url.Values {
		values := url.Values{}
		_, _ = c.editCredentials(other(), func(part *service.Message, marks url.Values, name string) { // an unreadable payload has none
			if value := MetaText(part, name); marks.Get(name) == credential.Checksum(value) && !slices.Contains(values[name], value) {
				values.Add(name, value)
			}
		})
		return values
	})
	if c.Format(payload) < component.FormatKeys && !bytes.Contains(payload, []byte(credential.MetaKey)) {
		payload = c.markRemoved(payload, known())
	}
	complete, err := c.editCredentials(payload, func(part *service.Message, marks url.Values, name string) {
		if values := known()[name]; len(values) == 1 && MetaText(part, name) == "" {
			part.MetaSetMut(name, values[0])
			marks.Set(name, credential.Checksum(values[0]))
		}
	})
	if err != nil {
		return payload
	}
	return complete
}

// markRemoved marks the credentials that a payload lacks. Versions up to 0.3.0 have stored it without their names.
func (c Codec) markRemoved(payload []byte, credentials url.Values) []byte {
	if len(credentials) == 0 {
		return payload
	}
	marked, err := c.editMarks(payload, func(part *service.Message, marks url.Values) {
		for name := range credentials {
			if MetaText(part, name) == "" {
				marks.Set(name, "")
			}
		}
	})
	if err != nil {
		return payload
	}
	return marked
}

// editCredentials calls edit for each marked name of each part, and returns the changed payload.
func (c Codec) editCredentials(payload []byte, edit func(part *service.Message, marks url.Values, name string)) ([]byte, error) {
	if !bytes.Contains(payload, []byte(credential.MetaKey)) {
		return payload, nil
	}
	return c.editMarks(payload, func(part *service.Message, marks url.Values) {
		for name := range marks {
			edit(part, marks, name)
		}
	})
}

// editMarks calls edit for each part, and returns the changed payload.
func (c Codec) editMarks(payload []byte, edit func(part *service.Message, marks url.Values)) ([]byte, error) {
	batches, err := c.Unmarshal(payload)
	if err != nil {
		return nil, err
	}
	for _, batch := range batches {
		for _, part := range batch.(*Batch).messages {
			marks, _ := url.ParseQuery(MetaText(part, credential.MetaKey))
			edit(part, marks)
			setMarks(part, marks)
		}
	}
	edited, err := c.Marshal(batches, c.Format(payload))
	if original := c.Original(payload); original != nil && err == nil {
		original, err = c.editMarks(original, edit)
		edited = c.WithOriginal(edited, original)
	}
	return c.WithEnvelope(edited, c.Envelope(payload)), err
}
