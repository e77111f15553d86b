package dom

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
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

var (
	singleByte = regexp.MustCompile(`(?i)8859|latin|125\d|ascii`)
	// These match UTF-8 whose bytes are no plausible text in an encoding with one byte, or with several bytes, for a character.
	notSingleByte = regexp.MustCompile(`[\x{80}-\x{24F}Α-ω\x{800}-\x{10FFFF}]|[^\x00-\x7F]{2}`)
	notMultiByte  = regexp.MustCompile(`[\x{800}-\x{FFFF}]{2}`)
)

// Contradicts reports whether valid UTF-8 shows that the declared encoding is wrong. Being valid is not enough: so are "CAFÉ®" in Latin-1
// and "SPÓŁKA" in Latin-2.
func Contradicts(text io.RuneReader, encoding string) bool {
	if singleByte.MatchString(encoding) {
		return notSingleByte.MatchReader(text)
	}
	return notMultiByte.MatchReader(text)
}

func decodeAs(encoding string, content []byte) (string, error) {
	ascii := !bytes.ContainsFunc(content, func(r rune) bool { return r >= utf8.RuneSelf })
	if !ascii && utf8.Valid(content) {
		if Contradicts(bytes.NewReader(content), encoding) {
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
