package spec

import (
	"bytes"
	"os"
	"slices"
	"sync"
)

// Loader is Load for a file that is read repeatedly. It reads all files every time, but parses them only if they or the environment differ
// from those of its last result. The zero value is ready to use, and safe for concurrent use.
type Loader struct {
	mu     sync.Mutex
	last   *Config    // guarded by mu; nil after an error
	inputs loadInputs // guarded by mu; those of last
	parses int        // guarded by mu
}

// loadInputs is everything that a parse has read, besides the adapter file.
type loadInputs struct {
	environment []string
	// texts has the included files by their paths, and matches the names that each pattern has selected.
	texts   map[string][]byte
	matches map[string][]string
}

// Load has the results of the function Load. Each Config has a Snapshot of its own.
func (l *Loader) Load(file string) (*Config, error) {
	text, err := readAdapter(file)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	sameAdapter := l.last != nil && l.last.File == file && bytes.Equal(l.last.Sources[0].Text, text)
	if sameAdapter && l.inputs.areCurrent(file) {
		return new(*l.last), nil
	}
	l.last, l.inputs = nil, loadInputs{environment: os.Environ(), texts: map[string][]byte{}, matches: map[string][]string{}}
	l.parses++
	cfg, err := parseWith(file, text, nil, nil, l.inputs.recording(file))
	if err == nil {
		l.last = new(*cfg)
	}
	return cfg, err
}

// Parses returns how often Load has parsed the file.
func (l *Loader) Parses() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parses
}

// recording returns the files on disk, and adds what is read from them to the inputs.
func (in loadInputs) recording(adapterFile string) files {
	return files{
		read: func(_, path string) (text []byte, err error) {
			in.texts[path], err = ReadIncluded(path)
			return in.texts[path], err
		},
		match: func(pattern string) (names []string, err error) {
			in.matches[pattern], err = IncludedFiles(adapterFile, pattern)
			return in.matches[pattern], err
		},
	}
}

// areCurrent reports whether a parse would read the same inputs now.
func (in loadInputs) areCurrent(adapterFile string) bool {
	for pattern, before := range in.matches {
		if names, err := IncludedFiles(adapterFile, pattern); err != nil || !slices.Equal(names, before) {
			return false
		}
	}
	for path, before := range in.texts {
		if text, err := ReadIncluded(path); err != nil || !bytes.Equal(text, before) {
			return false
		}
	}
	return slices.Equal(os.Environ(), in.environment)
}
