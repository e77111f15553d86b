package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"unicode/utf8"
)

const bufferSize = 64 << 10

// lines splits at LF and CR LF. An empty line is a record, and so is a last line without a line break.
func (f *format) lines(t *text, at Position, _ *slog.Logger) (splitFunc, error) {
	source := bufio.NewReaderSize(t.from(at.Offset), bufferSize)
	return func() (Record, error) {
		var line []byte
		err := bufio.ErrBufferFull
		for errors.Is(err, bufio.ErrBufferFull) {
			if int64(len(line)) > f.limit+int64(len("\r")) {
				return Record{}, tooLarge(at.Lines+1, f.limit)
			}
			var piece []byte
			piece, err = source.ReadSlice('\n')
			line = append(line, piece...)
		}
		if err != nil && (len(line) == 0 || !errors.Is(err, io.EOF)) {
			return Record{}, err
		}
		at.Offset, at.Lines = at.Offset+int64(len(line)), at.Lines+1
		if text, ended := bytes.CutSuffix(line, []byte("\n")); ended {
			line = bytes.TrimSuffix(text, []byte("\r"))
		}
		record := Record{Content: line, Line: at.Lines, After: at, Unterminated: err != nil}
		if f.decoder != nil && !utf8.Valid(line) {
			record.Fault = fmt.Errorf("line %d is not UTF-8: correct charset, or set charset-fallback", at.Lines)
		}
		return record, nil
	}, nil
}
