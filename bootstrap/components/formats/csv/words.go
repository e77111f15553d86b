package csv

import (
	"regexp"
	"slices"
)

// Where the shape of a file allows two readings, these words can rule one out. A word that is missing here makes the file fail as
// ambiguous.
var (
	// Few words may follow a space or a hyphen: "Order date" is a name, but "Kansas City" and "Corner Store" are data.
	columnWord = regexp.MustCompile(`(?i)^\pL+[ -](id|nr|sku|code|name|number|description|date|price|amount|qty|quantity|nummer)$|` +
		`^(\pL+_)?(id|nr|sku|code|name|number|article|item|product|model|style|size|colou?r|description|` +
		`category|customer|supplier|account|address|street|city|country|region|store|department|e-?mail|date|year|month|price|amount|qty|` +
		`quantity|artikel|produkt|modell|nummer|bezeichnung|kunde|ort|stadt|datum|preis|betrag|menge|nom|ville|prix|nombre|naam)$`)
	unitWord = regexp.MustCompile(`(?i)^[(\[]?(in )?` + unit + `(/` + unit + `)?[)\]]?$`)
	// oneLetter may be a unit, but also a size or a code.
	oneLetter = regexp.MustCompile(`^[A-Z]$`)
	// noValue stands in a column of figures for one that is missing.
	noValue = regexp.MustCompile(`(?i)^(-+|\?|#?n[/.]?a\.?|nan|null|none|unknown|tbd|on request)$`)
)

const unit = `(\p{Sc}|%|°[CF]?|euros?|eur|usd|gbp|chf|jpy|cny|inr|cad|aud|sek|nok|dkk|pln|czk|[mk]?g|t|lbs?|oz|[mck]?m[²³]?|in|ft|[mch]?l|` +
	`m?s|sec|min|h|hours|days|[km]?wh?|v|bar|[hk]?pa|pcs?\.?|pieces?|units?|ea|stk?\.?|stück)`

// namesColumn reports whether a cell of a row is a usual name of a column, and no cell below it is.
func namesColumn(head row, below []sampleRow, column int) bool {
	matches := func(r sampleRow) bool { return columnWord.Match(r.at(column).trimmed()) }
	return matches(sampleRow{row: head}) && !slices.ContainsFunc(below, matches)
}

var lowerCaseWord, capitalized = regexp.MustCompile(`^\p{Ll}[\pL_]*$`), regexp.MustCompile(`^\p{Lu}`)

// looksLikeNames reports whether a row has a usual name of a column, or only words in lower case above several capitalized rows.
func looksLikeNames(head row, below []sampleRow) bool {
	differs := len(below) > 1 && !slices.ContainsFunc(below, func(r sampleRow) bool { return !capitalized.Match(r.at(0).trimmed()) })
	for i, c := range head.cells {
		if namesColumn(head, below, i) {
			return true
		}
		differs = differs && lowerCaseWord.Match(c.text)
	}
	return differs
}
