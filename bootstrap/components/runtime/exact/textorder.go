package exact

import (
	"cmp"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// This file finds the texts whose characters have another order than the numbers or dates that they stand for.

// notation reads a text as a value that can be compared, or returns nil.
type notation func(text string) *big.Rat

var (
	// amountNotations has one for each decimal mark. A text such as 1.200 fits both.
	amountNotations = []notation{amountWith(".", ","), amountWith(",", ".")}
	// dateNotations has the day first, and the month first.
	dateNotations = []notation{dateWith(`[./-]`, "$3-$2-$1"), dateWith(`[/-]`, "$3-$1-$2")}

	// plainAmount matches a number with either decimal mark, and nothing else.
	plainAmount = regexp.MustCompile(`^[-+]?(?:\d{1,40}(?:[.,]\d{1,40})?|\d{1,3}(?:,\d{3}){1,12}(?:\.\d{1,40})?|\d{1,3}(?:\.\d{3}){1,12}(?:,\d{1,40})?)$`)
	oneDigit    = regexp.MustCompile(`\b\d\b`)
	yearFirst   = regexp.MustCompile(`^(\d{4})[./-](\d\d?)[./-](\d\d?)` + timeOfDay)
	isoDate     = regexp.MustCompile(`^\d{4}-\d\d-\d\d`)
)

const timeOfDay = `(?:[ T]\d\d?:.*)?$`

// amountWith returns the notation of numbers with these marks. They may have a currency before them, and a currency or a unit after them.
func amountWith(decimal, group string) notation {
	const space = `[\s\p{Zs}]*`
	pattern := regexp.MustCompile(`^` + space + `([-+]?)(?:\p{Lu}{0,2}\p{Sc}|[A-Z]{3}\p{Zs})?` + space + `([-+]?)` +
		`(\d{1,40}|[1-9]\d{0,2}(?:[` + group + `'’\p{Zs}]\d{3}){1,12})(?:[` + decimal + `](?:(\d{1,40})|--?))?([eE][-+]\d{1,2})?` +
		`(?:` + space + `[\p{Sc}%]|\p{Zs}\pL{1,3})?` + space + `$`)
	return func(text string) *big.Rat {
		parts := pattern.FindStringSubmatch(text)
		if parts == nil {
			return nil
		}
		digits := strings.Join(strings.FieldsFunc(parts[3], func(c rune) bool { return c < '0' || c > '9' }), "")
		value, _ := new(big.Rat).SetString(parts[1] + parts[2] + digits + "." + parts[4] + "0" + parts[5]) // nil for two signs
		return value
	}
}

// dateWith returns the notation of dates that begin or end with the year. order puts the fields of the latter into the order year,
// month, day.
func dateWith(separator, order string) notation {
	yearLast := regexp.MustCompile(`^(\d\d?)` + separator + `(\d\d?)` + separator + `(\d{4})` + timeOfDay)
	return func(text string) *big.Rat {
		pattern, fields := yearLast, order
		if yearFirst.MatchString(text) {
			pattern, fields = yearFirst, "$1-$2-$3"
		} else if !yearLast.MatchString(text) {
			return nil
		}
		digits := strings.ReplaceAll(oneDigit.ReplaceAllString(pattern.ReplaceAllString(text, fields), "0$0"), "-", "")
		if digits[4:6] > "12" {
			return nil
		}
		value, _ := new(big.Rat).SetString(digits + ".0")
		return value
	}
}

// ordersDiffer reports whether two texts are numbers whose values give a comparison another result than their characters.
func (o *operator) ordersDiffer(s, t string) bool {
	return slices.ContainsFunc(orders(amountNotations, s, t), func(order int) bool { return o.differs(order, s, t) })
}

// datesDiffer is ordersDiffer for the dates of different days.
func (o *operator) datesDiffer(s, t string) bool {
	if !o.orders() || isoDate.MatchString(s) && isoDate.MatchString(t) {
		return false
	}
	return slices.ContainsFunc(orders(dateNotations, s, t), func(order int) bool { return order != 0 && o.differs(order, s, t) })
}

func (o *operator) differs(order int, s, t string) bool {
	return slices.Contains(o.holds, order) != slices.Contains(o.holds, cmp.Compare(s, t))
}

// orders compares two texts in each of two notations that fits both, or else each text in its own.
func orders(notations []notation, s, t string) (found []int) {
	var ownS, ownT *big.Rat
	for _, read := range notations {
		x, y := read(s), read(t)
		if x != nil && y != nil {
			found = append(found, x.Cmp(y))
		}
		ownS, ownT = cmp.Or(ownS, x), cmp.Or(ownT, y)
	}
	if found == nil && ownS != nil && ownT != nil {
		return []int{ownS.Cmp(ownT)}
	}
	return found
}

// checkEmptyCell refuses to order an empty cell and an amount. It would be below every limit.
func (o *operator) checkEmptyCell(a, b operand) error {
	for _, sides := range [][2]operand{{a, b}, {b, a}} {
		if other, _ := sides[1].value.(string); sides[0].isCell && sides[0].value == "" && o.orders() && orders(amountNotations, other, other) != nil {
			return fmt.Errorf(`%s is empty, and %s is a number in text; call number() on both, or number(0) for a default`, sides[0].source, sides[1].source)
		}
	}
	return nil
}

// sortCellsMethod stands for sort_by with a cell as its key.
const sortCellsMethod = "understudy_sort_by"

func registerSortCells() {
	atMost := findOperator("<=")
	builtins.RegisterSortBy(sortCellsMethod, func(lower, higher string) error {
		switch {
		case atMost.ordersDiffer(lower, higher):
			return errKeysAsText
		case atMost.datesDiffer(lower, higher):
			return errDatesAsText
		}
		return nil
	})
}
