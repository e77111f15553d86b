package sql

import (
	"errors"
	"regexp"
	"strings"
)

var loginParameter = regexp.MustCompile(`([?&])(?:user|password|sslpassword)=[^&]*`)

// mayMisplacePassword reports whether a URL may have a password with an unescaped @, /, ? or #. The drivers take pieces of such a password
// for the host, the database or a parameter, and name those in errors.
func mayMisplacePassword(url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	rest = loginParameter.ReplaceAllString(rest, "$1")
	last := strings.LastIndexByte(rest, '@')
	return last >= 0 && strings.Contains(rest[:last], ":") && strings.ContainsAny(rest[:last], "@/?#")
}

// withoutPassword replaces an error about a URL or about connecting to it, if the text could contain a piece of the password.
func withoutPassword(url string, err error) error {
	if err == nil || !mayMisplacePassword(url) {
		return err
	}
	hidden := errors.New("cannot connect, and the reason could show a part of the password: " +
		"in a password write @ as %40, / as %2F, ? as %3F and # as %23")
	if reported, is := errors.AsType[*serverError](err); is {
		return &serverError{err: hidden, kind: reported.kind, state: reported.state}
	}
	return hidden
}
