package guard

import (
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/charset"
	"github.com/understudy-ha/understudy/plugins/component"
)

// contentError marks a refusal as one that a retry cannot help, also if the component sends the part to a server.
func contentError(reason error) error { return &component.ContentError{Err: reason} }

// isAboutEncoding reports whether an error is about text that is not UTF-8. It reads the text, because Benthos does not always wrap errors.
func isAboutEncoding(err error) bool { return strings.Contains(err.Error(), charset.Remedy) }

// otherPartError is the failure of a valid part whose result would depend on a refused one.
type otherPartError struct {
	number int
	reason error
}

func (e *otherPartError) Error() string {
	return fmt.Sprintf("the step needs all parts, and cannot read part %d: %v", e.number, e.reason)
}

func (e *otherPartError) Unwrap() error { return e.reason }
