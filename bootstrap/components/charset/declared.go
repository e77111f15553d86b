package charset

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/ianaindex"
)

// FromDeclared returns content as UTF-8. name is the encoding that its sender has declared, or "". Unlike a Decoder, it does not look at
// a byte order mark or an XML declaration, so that ToDeclared restores the same bytes.
func FromDeclared(content []byte, name string) ([]byte, error) {
	if needsNoConversion(content, name) {
		return content, nil
	}
	from, err := declared(name)
	if err != nil {
		return nil, err
	}
	return convert(from, name, content)
}

// ToDeclared is the reverse of FromDeclared. It fails if the encoding lacks a character.
func ToDeclared(text []byte, name string) ([]byte, error) {
	if needsNoConversion(text, name) {
		return text, nil
	}
	to, err := declared(name)
	if err != nil {
		return nil, err
	}
	content, err := to.NewEncoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("the text has a character that cannot be written in %s, the encoding of the message: %w", name, err)
	}
	return content, nil
}

// declared finds an encoding by its name in a Content-Type, where ISO-8859-1 is not windows-1252.
func declared(name string) (encoding.Encoding, error) {
	if found, err := ianaindex.IANA.Encoding(name); err == nil && found != nil {
		return found, nil
	}
	return lookUp(name)
}

// needsNoConversion is true for UTF-8, and for ASCII in an encoding that has one byte for each of its characters.
func needsNoConversion(content []byte, name string) bool {
	name = strings.ToLower(name)
	return name == "" || name == "utf-8" || name == "utf8" || !strings.HasPrefix(name, "utf-") && !strings.HasPrefix(name, "iso-2022") &&
		!bytes.ContainsFunc(content, func(r rune) bool { return r >= utf8.RuneSelf })
}
