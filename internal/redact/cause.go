package redact

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// knownCause matches causes that reveal nothing about the content of a message.
var knownCause = regexp.MustCompile(`(?:dial tcp|listen tcp|listen udp) (?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-f:]{2,39}\])?:\d{1,5}|connection refused|connection reset|` +
	`no such host|network is unreachable|no route to host|timeout|deadline exceeded|certificate|[Pp]ermission denied|no space left on device|` +
	`address already in use|Only one usage of each socket address|cannot assign requested address|no such file or directory|not connected|` +
	`failed assignment|store is full|does not exist|doesn't exist|read-only|authentication failed|Access denied|command denied|is not running|` +
	`\b[45]\d\d (?:Bad Request|Unauthorized|Forbidden|Not Found|Conflict|Unprocessable Entity|Too Many Requests|Internal Server Error|` +
	`Bad Gateway|Service Unavailable|Gateway Timeout)`)

// answeredStatus matches the status of a server that words it differently, or sends only the number.
var answeredStatus = regexp.MustCompile(`the (?:receiver|server|token endpoint) answers [45]\d\d\b`)

// maxCauses is how many known causes Cause names.
const maxCauses = 3

// Cause returns the parts of an error text that are on a fixed list, or "". Unlike the text, they cannot quote a message.
func Cause(text string) string {
	var causes []string
	for _, cause := range knownCause.FindAllString(text, maxCauses) {
		if !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	return cmp.Or(strings.Join(causes, ": "), answeredStatus.FindString(text))
}

// namedField matches how mappings, tables and HL7 name the field that an error is about.
var namedField = regexp.MustCompile("field `[\\w.]+`" + `|\b[Cc]olumn ["'][\w.]+["']|\b(?:at|segment \d+,) [A-Z][A-Z0-9]{2}-\d[\d.]*\b`)

// CauseAndField returns the Cause of an error text, followed by the first field that the text names outside of its values.
func CauseAndField(text string) string {
	cause := Cause(text)
	if !namedField.MatchString(text) {
		return cause
	}
	return strings.Trim(cause+": "+namedField.FindString(TextWithoutValues(text)), ": ")
}
