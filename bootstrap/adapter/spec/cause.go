package spec

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// usualCause adds the usual mistake to an error of the YAML parser. The parser names the place where it could not continue, and the
// cause may be a line above. line is that place, empty if the parser names none.
func usualCause(text, line, fault string) string {
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		if !utf8.ValidString(l) {
			return fmt.Sprintf("; line %d is not UTF-8 (an ANSI or Windows-1252 text?): save the file as UTF-8", i+1)
		}
	}
	at, err := strconv.Atoi(line)
	if err != nil {
		at = 1
	}
	for i := min(at+1, len(lines)); i >= max(1, at-2); i-- {
		if cause := causeInLine(lines[i-1]); cause != "" {
			return fmt.Sprintf("; in line %d %s", i, cause)
		}
	}
	for says, means := range map[string]string{
		"cannot start any token":         "a tab? YAML is indented with spaces",
		"mapping values are not allowed": "is this line indented too far, or is a colon in a text without quotes?",
		"could not find expected ':'":    "does this line belong to the text above it? Then indent it as far as that",
		"did not find expected":          "check the indentation of this line and of those above it",
	} {
		if strings.Contains(fault, says) {
			return "; " + means
		}
	}
	return ""
}

var (
	// oddBlank is another kind of blank before a text or behind a colon, as web pages and word processors have them.
	oddBlank = regexp.MustCompile(`(?:^[ \t-]*|:)[\x{A0}\x{2000}-\x{200B}\x{202F}\x{3000}]`)
	// bareSymbol is a value that begins with a character that means something else in YAML.
	bareSymbol = regexp.MustCompile("(?:[:,\\[]|^\\s*-)\\s+([*%@`][^,}\\]]*)")
)

func causeInLine(line string) string {
	if oddBlank.MatchString(line) {
		return "there is a no-break space: YAML requires plain spaces before a text and after a colon"
	}
	if strings.HasPrefix(line, "```") {
		return "there is ```, which marks code in a Markdown text: remove that line"
	}
	if m := bareSymbol.FindStringSubmatch(line); m != nil {
		value := strings.TrimSpace(m[1])
		return fmt.Sprintf("a value that begins with %s needs quotes: %q", value[:1], value)
	}
	return ""
}
