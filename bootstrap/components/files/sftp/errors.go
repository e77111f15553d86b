package sftp

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/pkg/sftp"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Status codes. Those above 8 are from later drafts of the protocol, but some servers send them in version 3.
const (
	statusFailure       = 4
	statusUnsupported   = 8
	statusNoSuchPath    = 10
	statusExists        = 11
	statusNoSpace       = 14
	statusQuotaExceeded = 15
	statusInvalidName   = 20
)

// statusOf returns the code of a status that the library has not converted, or 0.
func statusOf(err error) uint32 {
	if status, is := errors.AsType[*sftp.StatusError](err); is {
		return status.Code
	}
	return 0
}

// isRefused reports whether the server has answered a request with a failure whose reason the protocol does not reveal.
func isRefused(err error) bool { return statusOf(err) != 0 || errors.Is(err, fs.ErrPermission) }

// classify converts an error of the library to those of files.Storage.
func classify(err error) error {
	if inPath, is := err.(*fs.PathError); is { //nolint:errorlint // only an outermost one repeats the name
		err = inPath.Err
	}
	if err == io.EOF { //nolint:errorlint // the library's form of the status
		return errors.New("the server has answered with an unexpected end of file")
	}
	switch statusOf(err) {
	case statusUnsupported:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	case statusNoSuchPath:
		return fs.ErrNotExist
	case statusExists:
		return fs.ErrExist
	case statusNoSpace, statusQuotaExceeded:
		return fmt.Errorf("the server's disk or the account's quota is full: %w", err)
	case statusInvalidName:
		return component.Content(fmt.Errorf("the server does not accept the name: %w", err))
	}
	return err
}

// explainWrite adds the usual reason to the unspecific failure of a write.
func explainWrite(err error) error {
	if statusOf(err) == statusFailure {
		return fmt.Errorf("the server could not store the file; its disk or the account's quota is probably full: %w", err)
	}
	return err
}
