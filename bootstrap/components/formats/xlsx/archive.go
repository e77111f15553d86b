package xlsx

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"

	"github.com/understudy-ha/understudy/internal/textfile"
)

// The limits of a workbook, in bytes. docs/reference/limits.md states them.
const (
	// maxDirectory bounds the list of the parts in the archive.
	maxDirectory = 4 << 20
	// maxIndex bounds the lists of sheets and of relations, maxStyles the styles, and maxPart a sheet and the shared texts, when unpacked.
	maxIndex, maxStyles, maxPart = 8 << 20, 32 << 20, 2 << 30
	// A part above alwaysUnpacked may be maxRatio times its packed size. That of a real sheet is about 10.
	alwaysUnpacked, maxRatio = 32 << 20, 200
	// maxElement bounds the XML of a row or of a shared text, and the text of a row.
	maxElement = 16 << 20
)

// The parser keeps the attributes of a tag, and the open elements, in many times the memory of their text.
const maxAttributes, maxDepth = 100_000, 100

// archive has the parts of a workbook by their names in lower case.
type archive map[string]*zip.File

func openArchive(file io.ReaderAt, size int64) (archive, error) {
	head, err := io.ReadAll(io.NewSectionReader(file, 0, min(size, 512)))
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(head, []byte("PK")) {
		return nil, otherFormat(head, io.NewSectionReader(file, 0, size))
	}
	source := &boundedFile{ReaderAt: file, left: maxDirectory}
	reader, err := zip.NewReader(source, size)
	switch {
	case errors.Is(err, errManyParts):
		return nil, err
	case err != nil && !errors.Is(err, zip.ErrInsecurePath):
		return nil, fmt.Errorf("the workbook is cut off or damaged (%w): check the transfer", err)
	}
	source.unbounded = true
	parts := archive{}
	for _, part := range reader.File {
		name := strings.ToLower(strings.TrimPrefix(strings.ReplaceAll(part.Name, `\`, "/"), "/"))
		if parts[name] != nil && !strings.HasSuffix(name, "/") {
			return nil, fmt.Errorf("the workbook is damaged: it has the part %.80q twice", name)
		}
		parts[name] = part
	}
	return parts, nil
}

var errManyParts = fmt.Errorf("the list of the workbook's parts has more than %d bytes, which is the limit", maxDirectory)

// boundedFile stops archive/zip from reading a directory of any size into memory.
type boundedFile struct {
	io.ReaderAt
	left      int
	unbounded bool
}

func (f *boundedFile) ReadAt(p []byte, offset int64) (int, error) {
	if !f.unbounded {
		if f.left -= len(p); f.left < 0 {
			return 0, errManyParts
		}
	}
	return f.ReaderAt.ReadAt(p, offset)
}

// otherFormat names what a file is that is no ZIP archive.
func otherFormat(head []byte, file *io.SectionReader) error {
	const compoundFile = "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"
	text, _ := textfile.UTF8(head) // an error leaves no text to look at
	switch {
	case len(head) == 0:
		return errors.New("the file is empty: check the transfer")
	case bytes.HasPrefix(head, []byte(compoundFile)) && isEncrypted(file):
		return errors.New("the workbook is encrypted: have it saved without a password")
	case bytes.HasPrefix(head, []byte(compoundFile)):
		return errors.New("the file is in the old format .xls, or another document of Office 97-2003: have it saved as .xlsx")
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("<")):
		return errors.New("the file is HTML or XML, not a workbook: have it saved as .xlsx")
	}
	return errors.New("the file is not a workbook: have it saved as .xlsx, or read it as csv if it is text")
}

// isEncrypted looks for the name of the encrypted stream in the directory of a compound file, which is near one of its ends.
func isEncrypted(file *io.SectionReader) bool {
	const near = 1 << 20
	var name []byte
	for _, unit := range utf16.Encode([]rune("EncryptedPackage")) {
		name = append(name, byte(unit), 0)
	}
	for _, offset := range []int64{0, max(file.Size()-near, 0)} {
		if piece, _ := io.ReadAll(io.NewSectionReader(file, offset, near)); bytes.Contains(piece, name) { // the file is refused in any case
			return true
		}
	}
	return false
}

// part returns a part that is within a limit. archive/zip fails if a part is larger than its entry says.
func (a archive) part(name string, limit uint64) (*zip.File, error) {
	part := a[strings.ToLower(name)]
	switch {
	case part == nil:
		return nil, fmt.Errorf("the workbook is damaged: it has no part %.80q", name)
	case part.Flags&1 != 0:
		return nil, errors.New("the file is an encrypted ZIP archive: have the workbook sent without a password")
	case part.UncompressedSize64 > limit:
		return nil, fmt.Errorf("the part %.80q has %d bytes when unpacked, and the limit is %d: divide the workbook", name, part.UncompressedSize64, limit)
	case part.UncompressedSize64 > alwaysUnpacked && part.UncompressedSize64/maxRatio > part.CompressedSize64:
		return nil, fmt.Errorf("the part %.80q unpacks to %d bytes, more than %d times its size, which is the limit", name, part.UncompressedSize64, maxRatio)
	}
	return part, nil
}

// decode reads a small part into a struct.
func (a archive) decode(name string, limit uint64, into any) error {
	part, err := a.part(name, limit)
	if err != nil {
		return err
	}
	source, err := part.Open()
	if err != nil {
		return damaged(part, err)
	}
	defer source.Close()
	if err := xml.NewTokenDecoder(&shallowXML{decoder: xml.NewDecoder(&boundedTags{Reader: source})}).Decode(into); err != nil {
		return damaged(part, err)
	}
	_, err = io.Copy(io.Discard, source) // for the checksum
	return damaged(part, err)
}

// shallowXML fails for elements that are nested deeper than maxDepth.
type shallowXML struct {
	decoder *xml.Decoder
	depth   int
}

func (s *shallowXML) Token() (xml.Token, error) {
	token, err := s.decoder.RawToken()
	switch token.(type) {
	case xml.StartElement:
		if s.depth++; s.depth > maxDepth {
			return nil, fmt.Errorf("elements are nested more than %d deep, which is the limit", maxDepth)
		}
	case xml.EndElement:
		s.depth--
	}
	return token, err
}

// boundedTags fails for XML that has more than about maxAttributes equals signs before the next tag. The text of a cell is too short for that.
type boundedTags struct {
	io.Reader
	signs int
}

func (b *boundedTags) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	tag := bytes.LastIndexByte(p[:n], '<')
	if tag >= 0 {
		b.signs = 0
	}
	if b.signs += bytes.Count(p[tag+1:n], []byte("=")); b.signs > maxAttributes {
		return 0, fmt.Errorf("an element has more than %d attributes or equals signs, which is the limit", maxAttributes)
	}
	return n, err
}

// verify compares a part with its checksum.
func verify(part *zip.File) error {
	source, err := part.Open()
	if err != nil {
		return damaged(part, err)
	}
	defer source.Close()
	_, err = io.Copy(io.Discard, source)
	return damaged(part, err)
}

// damaged describes an error in a part, or returns nil. No reader may take it for the regular end.
func damaged(part *zip.File, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("the workbook cannot be read, in its part %.80q: %w", part.Name, err)
}
