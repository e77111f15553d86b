package redact

import (
	"regexp"
	"testing"
)

func FuzzSkippedTextMatchesNoPattern(f *testing.F) {
	for _, text := range []string{"root = this", "a = b token=x", "user:word@host", "token@host:4222", "://x", "nats://x", "a =b", "?key=", "\tkey=x"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, pattern := range []*regexp.Regexp{urlInText, schemePrefix, bareLogin, bareToken, assignment} {
			if pattern.MatchString(text) && !mayHaveLoginOrAssignment(text) {
				t.Errorf("%q is not searched, although it matches %s", text, pattern)
			}
		}
	})
}
