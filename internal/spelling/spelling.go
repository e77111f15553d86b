// Package spelling suggests the name that a user probably meant.
package spelling

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
)

// Allowed lists the names that are valid in place of name, the most similar first.
func Allowed(name string, names []string) string {
	if len(names) == 0 {
		return "nothing is allowed here"
	}
	sorted := slices.Clone(names)
	slices.SortFunc(sorted, func(a, b string) int {
		return cmp.Or(cmp.Compare(levenshtein.ComputeDistance(name, a), levenshtein.ComputeDistance(name, b)), cmp.Compare(a, b))
	})
	list := "allowed here: " + strings.Join(sorted, ", ")
	if levenshtein.ComputeDistance(name, sorted[0]) <= max(1, (len(name)+1)/3) {
		return fmt.Sprintf("did you mean %q? %s", sorted[0], list)
	}
	return list
}
