package spec

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/internal/redact"
)

var (
	// envCall matches Bloblang's env("NAME").
	envCall = regexp.MustCompile(`env\(\s*"(\w+)"`)
	// afterHost matches text that ends within the path or the query of a URL. The URL's start may be a variable.
	afterHost = regexp.MustCompile(`(?:(?:https?|wss?)://[^\s/?]*|url["']?:\s*["']?\$\{[^}]*\})[/?]\S*$`)
)

// maxURLPrefix is how far SecretVariables looks back for the start of a URL.
const maxURLPrefix = 512

// SecretVariables returns the credentials among the values of the environment variables that a text refers to.
func SecretVariables(text string, lookup func(name string) (string, bool)) (found []string) {
	add := func(at int, name, value string) {
		found = append(found, redact.InVariable(name, value)...)
		if afterHost.MatchString(text[max(0, at-maxURLPrefix):at]) {
			found = append(found, redact.InURLPart(value)...)
		}
	}
	for _, at := range variable.FindAllStringSubmatchIndex(text, -1) {
		if at[2] >= 0 { // else it is an escaped ${{NAME}}
			value, _ := ReplaceVariables(text[at[0]:at[1]], lookup) // the reader of the text reports the faults
			add(at[0], text[at[2]:at[3]], value)
		}
	}
	for _, at := range envCall.FindAllStringSubmatchIndex(text, -1) {
		name := text[at[2]:at[3]]
		value, _ := lookup(name)
		add(len(strings.TrimRight(text[:at[0]], " ")), name, value)
	}
	return found
}

// withoutSecrets hides the credentials of some files in an error about them, which may quote a line or a value.
func withoutSecrets(err error, texts ...string) error {
	if err == nil {
		return nil
	}
	var secrets redact.Secrets
	for _, text := range texts {
		secrets.Add(slices.Concat(redact.InYAML(text), SecretVariables(text, os.LookupEnv))...)
	}
	return secrets.Error(err)
}
