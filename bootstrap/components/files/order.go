package files

import (
	"cmp"
	"strings"
)

// compareByValue compares names character by character, but each run of digits as a number of any length. Leading zeros do not count.
func compareByValue(a, b string) int {
	for a != "" && b != "" {
		numberA, restA := cutNumber(a)
		numberB, restB := cutNumber(b)
		order := cmp.Or(cmp.Compare(len(numberA), len(numberB)), strings.Compare(numberA, numberB))
		if restA == a || restB == b { // one of them is no digit
			order, restA, restB = cmp.Compare(a[0], b[0]), a[1:], b[1:]
		}
		if order != 0 {
			return order
		}
		a, b = restA, restB
	}
	return cmp.Compare(len(a), len(b))
}

// cutNumber returns the digits at the beginning of a name without leading zeros, and what follows them.
func cutNumber(name string) (number, rest string) {
	end := 0
	for end < len(name) && name[end] >= '0' && name[end] <= '9' {
		end++
	}
	return strings.TrimLeft(name[:end], "0"), name[end:]
}
