package avro

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// valueError reports a value that does not fit its schema. It does not quote the value.
type valueError struct {
	// path leads to the value, the innermost key first.
	path   []string
	reason string
}

func (e *valueError) Error() string {
	if len(e.path) == 0 {
		return e.reason
	}
	path := slices.Clone(e.path)
	slices.Reverse(path)
	return fmt.Sprintf("at %.200q: %s", strings.Join(path, "."), e.reason)
}

func misfit(format string, args ...any) error {
	return &valueError{reason: fmt.Sprintf(format, args...)}
}

func isMisfit(err error) bool { return errors.As(err, new(*valueError)) }

// below adds the key of the value in which err has occurred. It returns nil for nil.
func below(key string, err error) error {
	if wrong, is := errors.AsType[*valueError](err); is {
		wrong.path = append(wrong.path, key)
	}
	return err
}

// failPart gives a part an error that its content has caused. It returns any other error, which fails the whole call, so that no later part
// overtakes this one.
func failPart(part *component.Message, err error) error {
	if isMisfit(err) {
		err = component.Content(err)
	}
	if !component.IsContent(err) {
		return err
	}
	part.Err = err
	return nil
}
