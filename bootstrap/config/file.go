package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/magiconair/properties"

	"github.com/understudy-ha/understudy/internal/textfile"
)

// maxFileSize is far above any real properties file; it keeps a mistaken name from filling the memory.
const maxFileSize = 1 << 20

// entry is one key=value as it was written.
type entry struct {
	key, value string
	from       place
	// path is what was meant if the value is a Windows path that has lost its backslashes.
	path string
}

// profilerFiles are the names of the profiler's properties file: Understudy's, and those of Interlok 3.8 and before.
func profilerFiles() []string {
	return []string{"profiler.properties", "interlok-profiler.properties", "adp-profiler.properties"}
}

// readFiles reads the properties file and the first profiler file that is there.
func (l *loader) readFiles() {
	where := append([]string{l.dir}, l.search...)
	path, looked := find(l.file, where)
	if path == "" {
		l.faultAt(place{source: fromFile, file: l.file}, "", "not found; looked for %s; "+
			"create it, it may be empty, or name another file as the last argument", strings.Join(looked, ", "))
	} else {
		l.config.File = path
		l.readFile(path, 0)
	}

	first := ""
	for _, name := range profilerFiles() {
		path, _ := find(name, l.search)
		switch {
		case path == "":
		case first == "":
			first, l.profilerFile = path, path
			l.readFile(path, 1)
		default:
			l.warnAt(place{source: fromFile, file: l.show(path), rank: 1}, "",
				"not read, because there is %s", l.show(first))
		}
	}
}

// readFile appends a file's entries. An error in one line does not hide those in others.
func (l *loader) readFile(path string, rank int) {
	whole := place{source: fromFile, file: l.show(path), rank: rank}
	text, err := readText(path)
	if err != nil {
		l.faultAt(whole, "", "%v", err)
		return
	}
	seen := map[string]place{}
	for number, line := range logicalLines(text) {
		at := whole
		at.line = number
		key, value, err := parseLine(decoded(line))
		if err != nil {
			l.faultAt(at, "", "%v", err)
			continue
		}
		if key == "" {
			continue
		}
		if before, ok := seen[key]; ok {
			l.warnAt(at, key, "given twice; this line counts, not %s", before)
		}
		seen[key] = at
		l.entries = append(l.entries, entry{key: key, value: value, from: at, path: lostBackslashes(line, value)})
	}
}

// readText returns the text of a file, or the one thing that keeps it from being read.
func readText(path string) (string, error) {
	// Stat before opening, because opening a named pipe would block until it has a writer.
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", withoutPath(err))
	}
	if info.IsDir() {
		return "", errors.New("is a directory; want a properties file")
	}
	if !info.Mode().IsRegular() {
		return "", errors.New("is not a regular file; want a properties file")
	}
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", withoutPath(err))
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", withoutPath(err))
	}
	if len(data) > maxFileSize {
		return "", errors.New("is larger than 1 MiB; is this a properties file?")
	}
	text, err := textfile.UTF8(data)
	if err == nil && bytes.IndexByte(text, 0) >= 0 {
		err = errors.New("has zero bytes; want a text in UTF-8")
	}
	return string(text), err
}

// decoded returns a line as UTF-8. A line that is not valid UTF-8 is read as ISO-8859-1, as Java does.
func decoded(line string) string {
	if utf8.ValidString(line) {
		return line
	}
	runes := make([]rune, len(line))
	for i := range len(line) {
		runes[i] = rune(line[i])
	}
	return string(runes)
}

// withoutPath takes the path out of an error of package os, for messages that begin with it.
func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}

// logicalLines yields the lines of a properties file, continued ones joined, with the number of their first
// line; blank lines and comments are left out. It is here because the properties library parses whole files
// and keeps no line numbers: given line by line, each fault and each key has its own.
func logicalLines(text string) iter.Seq2[int, string] {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	text = strings.ReplaceAll(text, "\r", "\n")
	return func(yield func(int, string) bool) {
		number, first := 0, 0
		var joined strings.Builder
		for line := range strings.SplitSeq(text, "\n") {
			number++
			line = strings.TrimLeft(line, " \t\f")
			if joined.Len() == 0 {
				first = number
				if line == "" || line[0] == '#' || line[0] == '!' {
					continue
				}
			}
			rest, continued := cutContinuation(line)
			joined.WriteString(rest)
			if continued {
				continue
			}
			if joined.Len() > 0 && !yield(first, joined.String()) {
				return
			}
			joined.Reset()
		}
		if joined.Len() > 0 {
			yield(first, joined.String())
		}
	}
}

// cutContinuation cuts the backslash that continues a line: the last of an odd number of them.
func cutContinuation(line string) (string, bool) {
	backslashes := len(line) - len(strings.TrimRight(line, `\`))
	if backslashes%2 == 0 {
		return line, false
	}
	return line[:len(line)-1], true
}

// parseLine gives the key and the value of one logical line; no key for a line that is blank.
func parseLine(line string) (key, value string, err error) {
	if line[0] == '=' || line[0] == ':' {
		return "", "", errors.New("a value without a key; want key=value")
	}
	// No expansion: ${...} is an error in a known key (see reference), and is left alone in an unknown one.
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	parsed, err := loader.LoadBytes([]byte(joinSurrogates(line)))
	if err != nil {
		reason := strings.TrimPrefix(err.Error(), "properties: Line 1: ")
		return "", "", fmt.Errorf("%s; want key=value, and \\uXXXX with four hexadecimal digits", reason)
	}
	keys := parsed.Keys()
	if len(keys) == 0 {
		return "", "", nil
	}
	value, _ = parsed.Get(keys[0])
	return keys[0], value, nil
}

// surrogates are backslashes and two \uXXXX that Java writes for one character beyond the first 65536, such as an emoji.
var surrogates = regexp.MustCompile(`(\\*)\\u([dD][89abAB][0-9a-fA-F]{2})\\u([dD][c-fC-F][0-9a-fA-F]{2})`)

// joinSurrogates replaces escaped surrogate pairs by their characters, because the properties library decodes each half separately.
func joinSurrogates(line string) string {
	return surrogates.ReplaceAllStringFunc(line, func(found string) string {
		m := surrogates.FindStringSubmatch(found)
		if len(m[1])%2 != 0 {
			return found // An escaped backslash, and then the letter u.
		}
		high, _ := strconv.ParseUint(m[2], 16, 16) // They are hexadecimal digits.
		low, _ := strconv.ParseUint(m[3], 16, 16)
		return m[1] + string(utf16.DecodeRune(rune(high), rune(low)))
	})
}

// takeDefines appends the -D options. As on a JVM the last of one spelling wins, without a warning.
func (l *loader) takeDefines(defines []Define) {
	for i, d := range defines {
		at := define(i + 1)
		at.file = d.From
		l.entries = append(l.entries, entry{key: decoded(d.Key), value: decoded(d.Value), from: at})
	}
}

// find looks for a file in folders. It returns its path and, in any case, where it has looked.
func find(name string, folders []string) (path string, looked []string) {
	if filepath.IsAbs(name) {
		folders = []string{""}
	}
	for _, folder := range folders {
		candidate := filepath.Join(folder, name)
		if _, err := os.Stat(candidate); err == nil || errors.Is(err, fs.ErrPermission) {
			// The file is not readable, but it exists, so return it and let the caller report that.
			return candidate, looked
		}
		looked = appendNew(looked, candidate)
	}
	return "", looked
}
