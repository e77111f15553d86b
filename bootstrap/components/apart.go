package components

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
)

// checkApart returns why an open "all" cannot give a whole group to one branch after the other, or nil.
func (a *analyzer) checkApart(ctx context.Context, all *steptree.Step) error {
	// The next branch of a fallback would take the messages that a group leaves unfinished. After processors, those would lose their receipts.
	if all.Closest(func(s *steptree.Step) bool { return s != all && s.Type != steptree.Switch || s.Preparation() != nil }) != nil {
		return errors.New("it is behind processors or a producer other than switch")
	}
	for i, branch := range all.Branches {
		own := a.declared(branch).Receiver
		if own == nil {
			return fmt.Errorf("%s may see what another branch writes", branch.ID)
		}
		for _, other := range all.Branches[:i] {
			if earlier := a.declared(other).Receiver; earlier.Kind == own.Kind && mayMeet(own.Places(ctx), earlier.Places(ctx)) {
				return fmt.Errorf("%s and %s may have the same or related receivers", other.ID, branch.ID)
			}
		}
	}
	return nil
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
