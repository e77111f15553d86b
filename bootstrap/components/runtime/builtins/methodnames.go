package builtins

import (
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// writtenNames replaces the names of the methods that package exact substitutes by those that the user has written.
var writtenNames = strings.NewReplacer("method benthos_", "method ", "method slice_columns", "method slice", "method index_of_column", "method index_of",
	"method understudy_seconds", "the timestamp", "method understudy_pattern", "the timestamp", "method understudy_sort_by", "method sort_by",
	"method operator_result", "the operator", "method understudy_items", "the list", "method "+OfField+"ts_", "method ts_")

// RestoreMethodNames makes the error of a failed part name methods as its mapping does.
func RestoreMethodNames(m *service.Message) {
	if err := m.GetError(); err != nil && (renamedError{err}).Error() != err.Error() {
		m.SetError(renamedError{err})
	}
}

type renamedError struct{ err error }

func (e renamedError) Error() string { return writtenNames.Replace(e.err.Error()) }
func (e renamedError) Unwrap() error { return e.err }
