package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/internal/logid"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// candidate is a message that an argument may refer to.
type candidate struct {
	id string
	// file is the path of the file that the message came from, or empty.
	file string
}

// resolver finds the message that an argument of a command refers to.
type resolver struct {
	list func(context.Context) ([]candidate, error)
	// exact accepts only whole ids and their digests. It is set for -o json, which scripts use.
	exact bool
	// destructive rejects a prefix that could be the whole id of a message that no longer exists.
	destructive bool
}

const (
	// minDropPrefix is how many bytes of an id a destructive command needs, and how many it must leave out.
	minDropPrefix = 4
	// maxCandidates is how many matches an error lists.
	maxCandidates = 5
)

// notFoundError is the node's error for an id that no message has.
type notFoundError struct{ error }

func failedResolver(dataDir func() (string, error), output outputFlag) resolver {
	return resolver{exact: output.json(), list: func(ctx context.Context) ([]candidate, error) {
		list, err := listFailed(ctx, dataDir, &controlv1.ListFailedRequest{OfMaster: true})
		var all []candidate
		for _, m := range list.GetMessages() {
			all = append(all, candidate{id: m.MessageId, file: m.Source})
		}
		return all, err
	}}
}

func inflightResolver(dataDir func() (string, error), output outputFlag) resolver {
	return resolver{exact: output.json(), list: func(ctx context.Context) ([]candidate, error) {
		list, err := listInflight(ctx, dataDir, true)
		var all []candidate
		for _, m := range list.GetMessages() {
			all = append(all, candidate{id: m.MessageId})
		}
		return all, err
	}}
}

// forDrop returns the resolver for a command that deletes messages.
func (r resolver) forDrop() resolver {
	r.destructive = true
	return r
}

// wrap returns a function that calls do with its argument and, if no message has that id, again with the id that the argument refers to.
func (r resolver) wrap(ctx context.Context, do func(id string) error) func(arg string) error {
	return func(arg string) error {
		notFound := do(arg)
		if !errors.As(notFound, new(notFoundError)) {
			return notFound
		}
		// A script may pass an id on with the quotes that a list has printed.
		if id, quoted := unquoteID(arg); quoted {
			arg = id
			if notFound = do(arg); !errors.As(notFound, new(notFoundError)) {
				return notFound
			}
		}
		if r.exact && !logid.IsDigest(arg) || arg == "" {
			return notFound
		}
		all, err := r.list(ctx)
		if err != nil {
			return notFound
		}
		switch id, err := r.match(arg, all); {
		case err != nil:
			return err
		case id == "":
			return notFound
		default:
			return do(id)
		}
	}
}

// match returns the id that the log shows as arg, or that of the only message that came from the file arg, or else of the only one whose id
// or file name begins with arg. It returns "" if there is none.
func (r resolver) match(arg string, all []candidate) (string, error) {
	if logid.IsDigest(arg) {
		return withDigest(arg, each(all, func(c candidate) string { return c.id }))
	}
	var byFile, byPrefix []string
	for _, c := range all {
		name := c.file[strings.LastIndexAny(c.file, `/\`)+1:]
		switch {
		case arg == name || arg == c.file:
			byFile = append(byFile, c.id)
		case strings.HasPrefix(c.id, arg), strings.HasPrefix(name, arg) && !r.destructive:
			byPrefix = append(byPrefix, c.id)
		}
	}
	found := byFile
	if len(found) == 0 {
		found = byPrefix
	}
	switch {
	case len(found) == 0:
		return "", nil
	case len(found) > 1:
		named := each(found[:min(len(found), maxCandidates)], shownID)
		if len(found) > maxCandidates {
			named = append(named, "...")
		}
		return "", fmt.Errorf("%s matches %d messages (%s); give more of the id", shownID(arg), len(found), strings.Join(named, ", "))
	case len(byFile) == 0 && r.destructive && couldBeWholeID(arg, found[0]):
		return "", fmt.Errorf("no message has the id %s; to drop %s, give its whole id", shownID(arg), shownID(found[0]))
	}
	return found[0], nil
}

// withDigest returns the only one of the ids that has a digest, or "" if none has it.
func withDigest(digest string, ids []string) (string, error) {
	found := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !logid.IsDigestOf(digest, id) })
	slices.Sort(found)
	if found = slices.Compact(found); len(found) > 1 {
		return "", fmt.Errorf("several messages have %s; name one of them by its id:\n%s", digest, strings.Join(each(found, shownID), "\n"))
	}
	return cmp.Or(found...), nil
}

// couldBeWholeID reports whether a prefix of id looks like the id of a different message: order-1 beside order-12, or the message that a
// part belongs to. A repeated drop of that message must not delete this one.
func couldBeWholeID(prefix, id string) bool {
	rest := id[len(prefix):]
	return len(prefix) < minDropPrefix || len(rest) < minDropPrefix || strings.ContainsAny(rest[:1], "!#")
}

// unquoteID removes the quotes that shownID adds.
func unquoteID(text string) (id string, quoted bool) {
	if len(text) < 2 || text[0] != '\'' || text[len(text)-1] != '\'' {
		return text, false
	}
	return text[1 : len(text)-1], true
}
