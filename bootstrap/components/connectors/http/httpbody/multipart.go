package httpbody

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/textproto"
	"regexp"
	"strings"
)

// maxParts is how many parts a multipart body may have.
const maxParts = 100_000

// Part is one part of a body. Header is nil if the body is not multipart.
type Part struct {
	Header  textproto.MIMEHeader
	Content []byte
}

// Split returns the parts of a multipart body, at least one, and any other body as one part. Its errors contain only what the other side
// has sent.
func Split(body []byte, contentType string) ([]Part, error) {
	if !strings.HasPrefix(strings.ToLower(strings.TrimSpace(contentType)), "multipart/") {
		return []Part{{Content: body}}, nil
	}
	boundary := parameter(contentType, "boundary")
	if boundary == "" {
		return nil, errors.New("the Content-Type is multipart, but has no boundary")
	}
	if !bytes.Contains(body, []byte("--"+boundary+"--")) { // the reader takes some truncations for the end
		return nil, errors.New("the multipart body lacks the closing boundary of its Content-Type")
	}
	var parts []Part
	for reader := multipart.NewReader(bytes.NewReader(body), boundary); ; {
		part, err := reader.NextPart()
		switch {
		case err == io.EOF && len(parts) == 0: //nolint:errorlint // a wrapped EOF is a truncation
			return nil, errors.New("the multipart body has no part")
		case err == io.EOF: //nolint:errorlint // as above
			return parts, nil
		case len(parts) == maxParts:
			return nil, fmt.Errorf("%w: it has more than %d parts", ErrTooLarge, maxParts)
		}
		var content []byte
		if err == nil {
			content, err = io.ReadAll(part)
		}
		if err != nil {
			return nil, fmt.Errorf("part %d of the multipart body is malformed: %.200s", len(parts)+1, err.Error())
		}
		parts = append(parts, Part{Header: part.Header, Content: content})
	}
}

// Name returns the name of the form field; "" without one.
func (p Part) Name() string { return parameter(p.Header.Get("Content-Disposition"), "name") }

// FileName returns the name of the uploaded file without its folders (RFC 7578, 4.2); "" without one.
func (p Part) FileName() string {
	name := parameter(p.Header.Get("Content-Disposition"), "filename")
	if name = name[strings.LastIndexAny(name, `/\`)+1:]; name == "." || name == ".." {
		return ""
	}
	if decoded, err := new(mime.WordDecoder).DecodeHeader(name); err == nil && !strings.ContainsAny(decoded, `/\`) && strings.Trim(decoded, ".") != "" {
		return decoded // .NET and mail libraries write =?utf-8?B?...?=
	}
	return name
}

// looseParameter matches a parameter whose value may lack the quotes that it needs.
var looseParameter = regexp.MustCompile(`[;,]\s*([\w*-]+)\s*=\s*(?:"([^"]*)"|([^;]*))`)

// parameter returns a parameter of a Content-Type or a Content-Disposition, also if the header is not well-formed.
func parameter(header, name string) string {
	if _, parameters, err := mime.ParseMediaType(header); err == nil {
		return parameters[name]
	}
	for _, match := range looseParameter.FindAllStringSubmatch(header, -1) {
		if strings.EqualFold(match[1], name) {
			return match[2] + strings.TrimSpace(match[3])
		}
	}
	return ""
}
