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
			if differing := without(settings, notIn[place]); len(differing) > 0 {
				lines = append(lines, fmt.Sprintf("%s: level %q %s %s", place, c.Level, verb, strings.Join(differing, ", ")))
			}
		}
	}
	list("no longer sets", old.added, c.added)
	list("sets", c.added, old.added)
	slices.Sort(lines)
	if inexact := c.Legacy().InexactValues; inexact != old.Legacy().InexactValues {
		units := "binary floats, and counts bytes"
		if !inexact {
			units = "decimals, and counts characters"
		}
		lines = append(lines, fmt.Sprintf("mappings: level %q calculates with %s", c.Level, units))
	}
	return lines
}

// without lists the settings that are not among the others.
func without(settings, others []string) []string {
	settings = slices.DeleteFunc(slices.Clone(settings), func(s string) bool { return slices.Contains(others, s) })
	slices.Sort(settings)
	return slices.Compact(settings)
}
