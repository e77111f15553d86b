package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"unicode/utf8"
)

// checkScript reports why the system could not start a script that is there and may be run: it takes the first line literally, with the
// line end and the byte order mark that Windows editors leave. A shell is more tolerant, so that such a script works when it is tried by
// hand.
func checkScript(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil // A program need not be readable.
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, 512))
	if err != nil || len(head) == 0 {
		return err
	}
	if bytes.HasPrefix(head, []byte("\uFEFF")) || bytes.HasPrefix(head, []byte("\xff\xfe")) {
		return fmt.Errorf("%s begins with a byte order mark, so that the system does not see its #! line; save it as UTF-8 without BOM", path)
	}
	line, _, _ := bytes.Cut(head, []byte("\n"))
	interpreter, isScript := strings.CutPrefix(string(line), "#!")
	switch {
	case !isScript && !bytes.ContainsFunc(head, notText):
		return fmt.Errorf("%s is a text without a #! line, which the system cannot start; begin it with #!/bin/sh", path)
	case !isScript:
		return nil
	case strings.HasSuffix(interpreter, "\r"):
		return fmt.Errorf("%s has the line ends of Windows (CRLF), so that its interpreter is not found; save it with LF, or run dos2unix %s", path, path)
	}
	return checkInterpreter(path, strings.Fields(interpreter))
}

func notText(r rune) bool {
	return r == utf8.RuneError || r < ' ' && !strings.ContainsRune("\t\r\n\f", r)
}

func checkInterpreter(path string, words []string) error {
	if len(words) == 0 {
		return fmt.Errorf("%s has a #! line without an interpreter", path)
	}
	program := words[0]
	if strings.HasSuffix(program, "/env") && len(words) > 1 && !strings.HasPrefix(words[1], "-") {
		program = words[1]
	}
	if _, err := exec.LookPath(program); err != nil && !errors.Is(err, exec.ErrDot) {
		return fmt.Errorf("the interpreter of %s cannot be run: %w", path, err)
	}
	return nil
}
