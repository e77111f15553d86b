package records

import (
	"io"
	"log/slog"
	"regexp"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7"
)

var lastTrailer = regexp.MustCompile(`[\r\n][BF]TS[[:punct:]][^\r\n]*$`)

// endsWithTrailer reports whether a batch file shows that it is complete, even without a last line break.
func endsWithTrailer(t *text) bool {
	const trailerSize = 256
	ending, err := io.ReadAll(t.raw(max(0, t.size-trailerSize)))
	return err == nil && lastTrailer.Match(ending)
}

func (f *format) splitHL7(t *text, at Position, _ *slog.Logger) (splitFunc, error) {
	encoding := ""
	if f.decoder.Overrides(t.encoding, t.mark) {
		encoding = t.encoding
	}
	open := func() io.Reader {
		if hl7.IsWide(encoding) {
			return t.from(0)
		}
		return t.raw(0) // each value is converted alone, so that it can be written back as it was
	}
	messages, err := hl7.Open(open, encoding, at.Messages, f.checkSize)
	if err != nil {
		return nil, err
	}
	return func() (Record, error) {
		m, err := messages.Next()
		return Record{
			Content: m.Content, Line: m.Line, Metadata: m.Metadata, Fault: m.Fault, Unterminated: m.Unterminated, After: Position{Messages: m.Number},
		}, err
	}, nil
}
