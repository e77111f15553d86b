package spec

import (
	"fmt"
	"slices"
	"strings"
)

// ChangesFrom describes the defaults that a change of the level removes and adds, which a diff of the files does not show.
func (c *Compatibility) ChangesFrom(old Compatibility) (lines []string) {
	if c.Level == old.Level {
		return nil
	}
	list := func(verb string, in, notIn map[string][]string) {
		for place, settings := range in {
			settings = slices.DeleteFunc(slices.Clone(settings), func(s string) bool { return slices.Contains(notIn[place], s) })
			if slices.Sort(settings); len(settings) > 0 {
				lines = append(lines, fmt.Sprintf("%s: level %q %s %s", place, c.Level, verb, strings.Join(slices.Compact(settings), ", ")))
			}
		}
	}
	list("no longer sets", old.added, c.added)
	list("sets", c.added, old.added)
	slices.Sort(lines)
	return lines
}
