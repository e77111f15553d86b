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
	// texts has the included files, and matches the names that each pattern has selected.
	texts   map[includedFile][]byte
	matches map[string][]string
}

// includedFile has the arguments of files.read.
type includedFile struct{ name, path string }

// Load has the results of the function Load. Each Config has a Snapshot of its own.
func (l *Loader) Load(file string) (*Config, error) {
	text, err := readAdapter(file)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	others := filesOnDisk(file)
	if l.hasParsedLocked(file, text, others) {
		return new(*l.last), nil
	}
	l.last, l.inputs = nil, loadInputs{environment: os.Environ(), texts: map[includedFile][]byte{}, matches: map[string][]string{}}
	l.parses++
	cfg, err := parseWith(file, text, nil, nil, l.inputs.recording(others))
	if err == nil {
		l.last = new(*cfg)
	}
	return cfg, err
}

// LoadSources has the results of the function LoadSources. It does not parse the sources that Load has parsed last.
func (l *Loader) LoadSources(file string, sources []Source) (*Config, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(sources) > 0 && l.hasParsedLocked(file, sources[0].Text, filesAmong(file, sources[1:])) {
		return new(*l.last), nil
	}
	l.parses++
	return LoadSources(file, sources)
}

// Parses returns how often the loader has parsed an adapter file.
func (l *Loader) Parses() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parses
}

// hasParsedLocked reports whether a parse of this adapter file would have the inputs of last.
func (l *Loader) hasParsedLocked(file string, text []byte, others files) bool {
	return l.last != nil && l.last.File == file && bytes.Equal(l.last.Sources[0].Text, text) && l.inputs.areIn(others)
}

// recording returns the same files, and adds what is read from them to the inputs.
func (in loadInputs) recording(others files) files {
	return files{
		read: func(name, path string) ([]byte, error) {
			text, err := others.read(name, path)
			in.texts[includedFile{name, path}] = text
			return text, err
		},
		match: func(pattern string) (names []string, err error) {
			in.matches[pattern], err = others.match(pattern)
			return in.matches[pattern], err
		},
	}
}

// areIn reports whether a parse would now read the same inputs from these files and the environment.
func (in loadInputs) areIn(others files) bool {
	for pattern, before := range in.matches {
		if names, err := others.match(pattern); err != nil || !slices.Equal(names, before) {
			return false
		}
	}
	for file, before := range in.texts {
		if text, err := others.read(file.name, file.path); err != nil || !bytes.Equal(text, before) {
			return false
		}
	}
	return slices.Equal(os.Environ(), in.environment)
}
