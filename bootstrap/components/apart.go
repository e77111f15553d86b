package components

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/sql"
)

// receiverKinds has, for the producers that can be told apart, their kind of receiver and the option that selects one.
var receiverKinds = map[string]struct{ kind, option string }{
	"fs": {"files", "directory"}, "file": {"files", "path"}, "kafka": {"kafka", "topic"}, "jetstream": {"jetstream", "stream"}, typeSQL: {kind: typeSQL},
}

// checkApart returns why an open "all" cannot give a whole group to one branch after the other, or nil.
func (a *analyzer) checkApart(ctx context.Context, all *steptree.Step) error {
	// The next branch of a fallback would take the messages that a group leaves unfinished. After processors, those would lose their receipts.
	if all.Closest(func(s *steptree.Step) bool { return s != all && s.Type != steptree.Switch || s.Preparation() != nil }) != nil {
		return errors.New("it is behind processors or a producer other than switch")
	}
	for i, branch := range all.Branches {
		own, known := receiverKinds[branch.Type]
		if !known {
			return fmt.Errorf("%s may see what another branch writes", branch.ID)
		}
		for _, other := range all.Branches[:i] {
			if receiverKinds[other.Type].kind == own.kind && mayMeet(a.placesOf(ctx, branch), a.placesOf(ctx, other)) {
				return fmt.Errorf("%s and %s may have the same or related receivers", other.ID, branch.ID)
			}
		}
	}
	return nil
}

// placesOf returns everything on which the writes of a producer depend, or nil if that is unknown.
func (a *analyzer) placesOf(ctx context.Context, s *steptree.Step) []string {
	receiver := receiverKinds[s.Type]
	switch option := document.Value(s.Options, receiver.option); {
	case s.Type == typeSQL:
		return sql.Related(ctx, a.common.Adapter, s.Path)
	case option == nil || strings.Contains(option.Value, "${!"):
		return nil
	case receiver.kind == "files":
		return realPath(ctx, option.Value)
	default:
		return []string{option.Value}
	}
}

// realPath returns an existing path without its links. It does not outlast ctx if the file system hangs.
func realPath(ctx context.Context, path string) []string {
	found := make(chan []string, 1)
	go func() {
		defer close(found)
		if absolute, err := filepath.Abs(path); err == nil {
			if resolved, err := filepath.EvalSymlinks(absolute); err == nil {
				found <- []string{strings.ToLower(resolved)} // some file systems ignore case
			}
		}
	}()
	select {
	case paths := <-found:
		return paths
	case <-ctx.Done():
		return nil
	}
}

// mayMeet reports whether two producers may have a place in common. A folder includes all paths in it.
func mayMeet(a, b []string) bool {
	const separator = string(filepath.Separator)
	includes := func(outer, inner string) bool {
		return strings.HasPrefix(inner+separator, strings.TrimSuffix(outer, separator)+separator)
	}
	return a == nil || b == nil || slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return includes(x, y) || includes(y, x) })
	})
}
