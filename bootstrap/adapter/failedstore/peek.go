package failedstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Peek reads one message of a store that a node may be using, and changes nothing. choose gets the messages without their payloads, and
// returns an id.
func Peek(dir string, choose func([]ports.Failed) (string, error)) (ports.Failed, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ports.Failed{}, err
	}
	s := &Store{dir: dir}
	var all []ports.Failed
	var names []string
	for _, entry := range entries {
		if r, err := s.record(entry.Name()); err == nil && !strings.HasPrefix(entry.Name(), ".") {
			all, names = append(all, r.failed(0)), append(names, entry.Name())
		}
	}
	id, err := choose(all)
	if err != nil {
		return ports.Failed{}, err
	}
	i := slices.IndexFunc(all, func(f ports.Failed) bool { return f.MessageID == id })
	if i < 0 {
		return ports.Failed{}, fmt.Errorf("%s: %w", dir, ports.ErrNoSuchFailed)
	}
	r, err := s.record(names[i])
	if err != nil {
		return ports.Failed{}, err
	}
	return s.read(names[i], &r)
}
