package program

import (
	"errors"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// markup matches a comment, a CDATA section, a processing instruction or a start tag.
	markup         = regexp.MustCompile(`(?s)<!--.*?-->|<!\[CDATA\[.*?\]\]>|<\?.*?\?>|<[^!/](?:[^>"']|"[^"]*"|'[^']*')*>`)
	attributeValue = regexp.MustCompile(`"[^"]*"|'[^']*'`)
	// lastArgument matches a literal picture at the end of a call, and its decimal places.
	lastArgument = regexp.MustCompile(`^,\s*['"][^'".;]*(?:\.([0#]*))?[^'"]*['"]\s*\)`)
)

// halfEvenCopy writes a temporary copy of a stylesheet in which format-number rounds halves to the even digit, as XSLT 1.0 specifies.
// xsltproc rounds them away from zero. It returns "" if the stylesheet needs no change.
func halfEvenCopy(path string) (copied string, err error) {
	source, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(source), "format-number(") || strings.Contains(string(source), "decimal-separator") {
		return "", err
	}
	base := (&url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/")}).String()
	rewritten := markup.ReplaceAllStringFunc(string(source), func(tag string) string {
		if tag[1] == '!' || tag[1] == '?' {
			return tag
		}
		if base != "" && !strings.Contains(tag, "xml:base") { // the root element: includes stay relative to the original
			tag = strings.TrimSuffix(tag, ">") + ` xml:base="` + html.EscapeString(base) + `">`
		}
		base = ""
		return attributeValue.ReplaceAllStringFunc(tag, func(value string) string {
			if !strings.Contains(value, "format-number(") {
				return value
			}
			quotes := strings.NewReplacer("&apos;", "'", "&#39;", "'", "&quot;", `"`, "&#34;", `"`)
			return `"` + strings.ReplaceAll(roundHalfEven(quotes.Replace(value[1:len(value)-1])), `"`, "&quot;") + `"`
		})
	})
	file, err := os.CreateTemp("", "understudy-*.xsl")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(rewritten)
	if err := errors.Join(err, file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(file.Name()))
	}
	return file.Name(), nil
}

// roundHalfEven rewrites the calls of format-number with a literal picture, so that a number exactly between two results is moved towards the
// even one first.
func roundHalfEven(expression string) string {
	before, rest, found := strings.Cut(expression, "format-number(")
	if !found {
		return expression
	}
	end := argumentEnd(rest)
	number := rest[:end]
	if picture := lastArgument.FindStringSubmatch(rest[end:]); picture != nil {
		scale := "10" + strings.Repeat("0", len(picture[1])+2*min(strings.Count(picture[0], "%"), 1))
		last := fmt.Sprintf("round((%s) * %s)", number, scale)
		number = fmt.Sprintf("(%[1]s) + (%[2]s div %[3]s = number(%[1]s)) * "+
			"((%[2]s mod 20 = 15) + (%[2]s mod 20 = -5) - (%[2]s mod 20 = 5) - (%[2]s mod 20 = -15)) div %[3]s", number, last, scale)
	}
	return before + "format-number(" + number + roundHalfEven(rest[end:])
}

// argumentEnd returns the length of the first argument of a call.
func argumentEnd(text string) int {
	depth, quote := 0, rune(0)
	for i, c := range text {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
		case c == '\'' || c == '"':
			quote = c
		case c == '(' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == ')'):
			return i
		case c == ')' || c == ']':
			depth--
		}
	}
	return len(text)
}
