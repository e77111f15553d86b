package trial

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/internal/redact"
)

var (
	// encodedWord matches what may be hexadecimal or base64, also in a URL. toBase64 converts it to the standard alphabet without padding.
	encodedWord = regexp.MustCompile(`(?:[\w+/-]|%2[BF]){6,}(?:=|%3D){0,2}`)
	toBase64    = strings.NewReplacer("-", "+", "%2B", "+", "_", "/", "%2F", "/", "=", "", "%3D", "")
)

// Hide returns a text without the secrets of the adapter file, as the destination of a write has it.
func (t *Trial) Hide(text string) string { return t.factory.Hide(text) }

// Redact removes the values of private files from a result, including those that a mapping has put into a message.
func (t *Trial) Redact(result *Result) {
	t.redactEvents(result.Steps)
	for i := range result.Failures {
		result.Failures[i].Error = t.hidePrivate(result.Failures[i].Error)
	}
	if result.Input.After != "" { // otherwise no service has changed it
		t.redactParts(result.Input.Batches...)
	}
}

func (t *Trial) redactEvents(events []*Event) {
	for _, e := range events {
		e.Condition, e.Error = t.hidePrivate(e.Condition), t.hidePrivate(e.Error)
		t.redactParts(e.In, e.Out, e.Writes)
		t.redactEvents(e.Steps)
	}
}

func (t *Trial) redactParts(lists ...[]Part) {
	for _, parts := range lists {
		for i := range parts {
			p := &parts[i]
			p.Content, p.Error, p.Metadata = t.hidePrivate(p.Content), t.hidePrivate(p.Error), t.redactedObject(p.Metadata)
			for name, value := range p.To {
				p.To[name] = hideEncoded(t.hidePrivate(value), t.Hide)
			}
		}
	}
}

// redactedObject returns a copy, because the value may be a constant of a mapping.
func (t *Trial) redactedObject(object map[string]any) map[string]any {
	if object == nil {
		return nil
	}
	copied := map[string]any{}
	for name, value := range object {
		copied[name] = t.redacted(value)
	}
	return copied
}

func (t *Trial) redacted(value any) any {
	switch value := value.(type) {
	case string:
		return t.hidePrivate(value)
	case map[string]any:
		return t.redactedObject(value)
	case []any:
		copied := make([]any, len(value))
		for i, item := range value {
			copied[i] = t.redacted(item)
		}
		return copied
	}
	if text, err := json.Marshal(value); err == nil && t.hidePrivate(string(text)) != string(text) { // a number, such as a PIN
		return t.hidePrivate(string(text))
	}
	return value
}

func (t *Trial) hidePrivate(text string) string {
	if !t.private.Any() {
		return text
	}
	return hideEncoded(t.private.Hide(text), t.private.Hide)
}

// hideEncoded replaces each word in whose decoded form hide finds a secret.
func hideEncoded(text string, hide func(string) string) string {
	return encodedWord.ReplaceAllStringFunc(text, func(word string) string {
		digits := toBase64.Replace(word)
		for start := range 4 { // a prefix, such as a path, shifts the groups of four digits
			for _, decode := range []func(string) ([]byte, error){base64.RawStdEncoding.DecodeString, hex.DecodeString} {
				if plain, _ := decode(digits[start:]); hide(string(plain)) != string(plain) { // the part before an error counts
					return redact.Hidden
				}
			}
		}
		return word
	})
}
