package ftp

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"

	"github.com/jlaffaye/ftp"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
)

// FTP has one reply, 550, for a missing file, a missing permission and most other failures. The methods in this file find out which it
// is. They take absolute paths.

// listTotal begins the line that precedes the entries in some listings.
const listTotal = "total "

// forbidden matches the text of a reply that is not about a missing file.
var forbidden = regexp.MustCompile(`(?i)^[^/]*(denied|not allowed|not permitted|forbidden)|(denied|not allowed|not permitted|forbidden)\W*$`)

// These match the text of the reply to a listing. Pure-FTPd and vsftpd confirm one that is not complete, and some servers refuse an empty one.
var (
	empty      = regexp.MustCompile(`(?i)no files found`)
	truncated  = regexp.MustCompile(`(?i)truncated`)
	unreadable = regexp.MustCompile(`(?i)failed to open|permission denied|couldn't (open|read)`)
)

// deniedError is a reply that matches fs.ErrPermission.
type deniedError struct{ error }

func (e deniedError) Unwrap() []error { return []error{e.error, fs.ErrPermission} }

// mayBeMissing reports whether a failure can mean that there is no such file or folder.
func mayBeMissing(err error) bool {
	code := codeOf(err)
	return (code == ftp.StatusFileUnavailable || code == ftp.StatusFileActionIgnored) && !forbidden.MatchString(err.Error())
}

// size returns the size of a file. found is false if there is no regular file.
func (c *session) size(name string) (size int64, found bool, err error) {
	size, err = c.FileSize(name)
	if err == nil && size < 0 {
		err = fmt.Errorf("the server reports a size of %d", size)
	}
	if mayBeMissing(c.check(err)) {
		return 0, false, nil
	}
	if codeOf(err) == ftp.StatusFileUnavailable {
		err = deniedError{err}
	}
	return size, err == nil, err
}

// enter changes to a folder, and reports whether the server allows that.
func (c *session) enter(dir string) (bool, error) {
	err := c.check(c.ChangeDir(dir))
	if codeOf(err) == ftp.StatusFileUnavailable {
		return false, nil
	}
	return err == nil, err
}

// exists reports whether there is a file or a folder.
func (c *session) exists(name string) (bool, error) {
	if _, found, err := c.size(name); found || err != nil {
		return found, err
	}
	return c.isFolder(name)
}

// isFolder is enter for a name that is probably free. Pure-FTPd delays each failing CWD more than the last, and finally disconnects.
func (c *session) isFolder(name string) (bool, error) {
	if !c.pure || !c.IsTimePreciseInList() {
		return c.enter(name)
	}
	entry, err := c.GetEntry(name)
	if codeOf(c.check(err)) == ftp.StatusFileUnavailable {
		return false, nil
	}
	return err == nil && entry.Type == ftp.EntryTypeFolder, err
}

// mustEnter changes to a folder. It returns fs.ErrNotExist only if the parent does not list it.
func (c *session) mustEnter(dir string) error {
	entered, err := c.enter(dir)
	if entered || err != nil {
		return err
	}
	if dir != "/" {
		siblings, _, err := c.list(path.Dir(dir))
		if err != nil && !errors.Is(err, files.ErrTruncated) && !errors.Is(err, fs.ErrPermission) {
			return err
		}
		if !slices.ContainsFunc(siblings, func(e *ftp.Entry) bool { return e.Name == path.Base(dir) }) {
			return fs.ErrNotExist
		}
	}
	return fmt.Errorf("the server refuses to change to %q; check that it is a folder, and its permissions", dir)
}

// explain returns fs.ErrNotExist if a command has failed because name is missing, and otherwise its failure.
func (c *session) explain(failure error, name string) error {
	if codeOf(c.check(failure)) < ftp.StatusFileActionIgnored || c.wire.Err() != nil {
		return failure
	}
	if found, err := c.exists(name); found || err != nil {
		return failure
	}
	if err := c.mustEnter(path.Dir(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return failure
	}
	return fs.ErrNotExist
}

// list returns the entries of a folder, and the number of lines that the library could not parse. It lists the working folder, because
// servers take a path in LIST for a pattern, and answer with an empty list if it is missing.
func (c *session) list(dir string) (entries []*ftp.Entry, unparsed int, err error) {
	if err := c.mustEnter(dir); err != nil {
		return nil, 0, err
	}
	if !c.IsTimePreciseInList() { // no MLSD, and LIST leaves out hidden files
		entries, err = c.List("-a")
		if c.check(err) != nil && c.wire.Err() != nil {
			return nil, 0, err
		}
	}
	if err != nil || len(entries) == 0 { // the server may have taken -a for a name
		if entries, err = c.List(""); c.check(err) != nil {
			switch code := codeOf(err); {
			case mayBeMissing(err) && empty.MatchString(err.Error()):
				err = nil
			case code == ftp.StatusFileUnavailable, code == ftp.StatusFileActionIgnored && forbidden.MatchString(err.Error()):
				err = deniedError{fmt.Errorf("the server cannot read the folder (%w); check its permissions", err)}
			}
			return nil, 0, err
		}
	}
	switch text := c.reply.text; {
	case truncated.MatchString(text):
		err = fmt.Errorf("%w (%q), so some files cannot be found; move old files away, or have the limit raised", files.ErrTruncated, text)
	case unreadable.MatchString(text) && len(entries) == 0:
		return nil, 0, deniedError{fmt.Errorf("the server cannot read the folder (%q); check its permissions", text)}
	}
	unparsed = c.data.lines - len(entries)
	if string(c.data.head) == listTotal {
		unparsed--
	}
	return entries, max(unparsed, 0), err
}
