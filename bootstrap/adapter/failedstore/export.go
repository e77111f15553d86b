package failedstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Export passes each file of each message to add, with its slash-separated path in the store. The files of one message are from the same
// moment. A copy must keep their modification times, which distinguish edits from damage.
func (s *Store) Export(add func(path string, content []byte, modified time.Time) error) error {
	for _, name := range s.Names() {
		content, err := s.readFolder(name)
		if err != nil {
			return fmt.Errorf("failed-message store: %w", err)
		}
		for _, f := range content {
			if err := add(name+"/"+f.name, f.content, f.modified); err != nil {
				return err
			}
		}
	}
	return nil
}

// readFolder returns no files for a message that has been removed.
func (s *Store) readFolder(name string) (content []file, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir := filepath.Join(s.dir, name)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		f, err := readFile(dir, e.Name())
		if err != nil {
			return nil, err
		}
		content = append(content, f)
	}
	return content, err
}
