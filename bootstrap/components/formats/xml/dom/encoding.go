package dom

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/charset"
)

// declarationSize is more than any XML declaration takes.
const declarationSize = 512

// Decode converts a document to UTF-8, from the encoding that its byte order mark or its declaration names.
func Decode(content []byte) (string, error) {
	if declared := LegacyEncoding(content); declared != "" {
		return decodeAs(declared, content)
	}
	decoder, err := charset.NewDecoder(charset.Auto, "")
	if err != nil {
		return "", err
	}
	text, _, err := decoder.Decode(content)
	if err != nil {
		return "", fmt.Errorf("the document cannot be decoded: %s; name its encoding in the XML declaration, or convert it first with the charset service",
			cmp.Or(charset.Describe(content), "it is not text"))
	}
	return string(text), nil
}

// LegacyEncoding returns the encoding that the declaration of a document names, if that rules out UTF-8, and else "".
func LegacyEncoding(content []byte) string {
	head := scanner{text: string(content[:min(len(content), declarationSize)])}
	head.skipSpace()
	if declared := head.declaration(); isLegacyEncoding(declared) {
		return declared
	}
	return ""
}

// isLegacyEncoding reports whether a declaration that could be read as ASCII rules out UTF-8. "UTF-16" does not: the bytes contradict it,
// and many programs write it into UTF-8 documents.
func isLegacyEncoding(name string) bool {
	switch strings.ReplaceAll(strings.ToLower(name), "-", "") {
	case "", "utf8", "utf16", "utf16le", "utf16be", "utf32", "unicode":
		return false
	}
	return true
}

var singleByte = regexp.MustCompile(`(?i)8859|latin|125\d|ascii`)

// IsSingleByte reports whether an encoding is one like Latin-1. Real text in it is not valid UTF-8, which would need pairs such as "Ã¶" in
// place of all its special characters. So a document that declares it and is valid UTF-8 has a wrong declaration.
func IsSingleByte(encoding string) bool { return singleByte.MatchString(encoding) }

func decodeAs(encoding string, content []byte) (string, error) {
	ascii := !bytes.ContainsFunc(content, func(r rune) bool { return r >= utf8.RuneSelf })
	if !ascii && utf8.Valid(content) {
		if IsSingleByte(encoding) {
			return string(content), nil
		}
		return "", fmt.Errorf("the document declares the encoding %.40s, but looks like UTF-8; put charset: {from: utf-8} or charset: {from: %.40[1]s} before this step",
			encoding)
	}
	decoder, err := charset.NewDecoder(encoding, "")
	if err != nil {
		if ascii {
			return string(content), nil
		}
		return "", fmt.Errorf("the document declares the unknown encoding %.40q", encoding)
	}
	text, _, err := decoder.Decode(content)
	if err != nil {
		return "", fmt.Errorf("the document cannot be decoded: %w", err)
	}
	return string(text), nil
}
