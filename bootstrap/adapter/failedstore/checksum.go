package failedstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"
)

// The record of a message has a checksum and a modification time for each file. Operators may edit the files, and an edit changes the time.
// So a file is damaged if its content has changed and its time has not. The messages of versions up to 0.3.0 have no checksums.

// ErrDamaged means that a file of a message has changed without being edited.
var ErrDamaged = errors.New("is damaged: its checksum is wrong, and it has not been edited")

type checksum struct {
	CRC32    string    `json:"crc32"`
	Modified time.Time `json:"modified"`
}

func crcOf(content []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(content)) }

// ownCRC takes the place of the record's own checksum while that is computed.
const ownCRC = "--------"

// replaceCRC replaces a checksum in the text of a record.
func replaceCRC(text []byte, from, to string) []byte {
	const key = `"crc32": "`
	return bytes.Replace(text, []byte(key+from), []byte(key+to), 1)
}

// creationTime is the modification time of new files. It is in the past, so that even an immediate edit has another, and every file system
// can store it.
func creationTime() time.Time { return time.Now().UTC().Truncate(coarsestTime).Add(-coarsestTime) }

// protect records the checksum of a file.
func (r *record) protect(f file) {
	r.Checksums[f.name] = checksum{crcOf(f.content), f.modified.UTC()}
}

// file returns record.json, with its own checksum.
func (r *record) file(modified time.Time) (file, error) {
	if r.Checksums != nil {
		r.Checksums[recordFile] = checksum{ownCRC, modified.UTC()}
	}
	text, err := json.MarshalIndent(r, "", "  ")
	text = append(text, '\n')
	return file{recordFile, replaceCRC(text, ownCRC, crcOf(text)), modified}, err
}

// readFile returns a file with the time that it had afterwards, so a concurrent edit never looks like damage.
func readFile(dir, name string) (file, error) {
	path := filepath.Join(dir, name)
	content, err := os.ReadFile(path)
	if err != nil {
		return file{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return file{}, err
	}
	return file{name, content, info.ModTime()}, nil
}

// readChecked is readFile for a file of this record. It fails with ErrDamaged.
func (r *record) readChecked(dir, name string) (file, error) {
	f, err := readFile(dir, name)
	want, protected := r.Checksums[name]
	if err != nil || !protected || !f.modified.Equal(want.Modified) {
		return f, err
	}
	content := f.content
	if name == recordFile {
		content = replaceCRC(content, want.CRC32, ownCRC)
	}
	if crcOf(content) != want.CRC32 {
		return file{}, fmt.Errorf("%s %w", name, ErrDamaged)
	}
	return f, nil
}

// protectEdits renews the checksums of the edited files of a message. It leaves out a file whose next edit could have the same time.
func (s *Store) protectEdits(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := s.record(name)
	if err != nil {
		return err
	}
	dir, renewed := filepath.Join(s.dir, name), false
	for fileName, old := range r.Checksums {
		info, err := os.Stat(filepath.Join(dir, fileName))
		if err != nil || fileName == recordFile || info.ModTime().Equal(old.Modified) {
			continue
		}
		if f, err := readFile(dir, fileName); err == nil && f.modified.Equal(info.ModTime()) && time.Since(f.modified) > coarsestTime {
			r.protect(f)
			renewed = true
		}
	}
	if !renewed {
		return nil
	}
	return s.rewriteLocked(name, &r)
}
