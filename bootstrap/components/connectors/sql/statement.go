package sql

import (
	"regexp"
	"strings"
)

var (
	// postgresText matches a word, a quoted name, a string, a comment, or the tag that begins a dollar-quoted string.
	postgresText = regexp.MustCompile(`(?s)[Ee]'(?:[^'\\]|\\.|'')*'|[\pL_][\pL\d_$]*|"[^"]*"|'[^']*'|--[^\n]*|/\*.*?\*/|\$(?:[\pL_][\pL\d_]*)?\$`)
	// compound matches a statement that has semicolons inside.
	compound = regexp.MustCompile(`(?i)^\s*(?:\w+\s*:|(?:begin\s+not\s+atomic|declare|if|case|loop|while|repeat|for)\b|create\b[^;]*\b(?:begin|rule)\b)`)
	second   = regexp.MustCompile(`[^;\s]\s*;\s*[^;\s]`)
	// searches matches a statement that changes the rows that it finds.
	searches = regexp.MustCompile(`(?i)^\s*(?:update|delete)\b`)
)

// maskPostgres replaces strings and comments with blanks, and the inside of quoted names with underscores. Offsets stay the same.
func maskPostgres(rest string) string {
	var masked strings.Builder
	for at := postgresText.FindStringIndex(rest); at != nil; at = postgresText.FindStringIndex(rest) {
		masked.WriteString(rest[:at[0]])
		text := rest[at[0]:at[1]]
		if text[0] == '$' {
			body, _, _ := strings.Cut(rest[at[1]:], text)
			text = rest[at[0]:min(len(rest), at[1]+len(body)+len(text))]
		}
		switch rest = rest[at[0]+len(text):]; {
		case text[0] == '"':
			text = `"` + strings.Repeat("_", len(text)-2) + `"`
		case text[0] == '$', strings.ContainsAny(text, "'-/"):
			text = strings.Repeat(" ", len(text))
		}
		masked.WriteString(text)
	}
	return masked.String() + rest
}

// isSeveral reports whether a text has more than one statement.
func (d *dialect) isSeveral(text string) bool {
	masked := d.mask(text)
	return second.MatchString(masked) && !compound.MatchString(masked)
}

const (
	identifier = "(?:[\\pL_][\\pL\\d_$]*|\"[^\"]+\"|`[^`]+`)"
	// plainValues are placeholders, literals, and built-in types and functions that read neither a table nor the clock.
	plainValues = `(?:[\s\d$?(),.:+*/|\[\]-]|\b(?:null|true|false|default|cast|as|coalesce|nullif|concat|lower|upper|trim|round|to_date|str_to_date|` +
		`text|varchar|char|int|integer|bigint|numeric|decimal|boolean|date|timestamp|timestamptz|uuid|json|jsonb|bytea)\b)*`
)

var (
	plainInsert = regexp.MustCompile(`(?i)^\s*insert\s+into\s+(` + identifier + `(?:\.` + identifier + `)?)\s*(?:\([^()]*\))?\s*values\s*` + plainValues +
		`(?:on\s+conflict\s*(?:\([^()]*\))?\s*do\s+nothing)?[\s;]*$`)
	// The server ignores any punctuation around the word, and an escape of JSON can precede it.
	wordNow = regexp.MustCompile(`(?:^|[^a-z]|\\(?:[a-z]|u[0-9a-f]{4}))now(?:$|[^a-z])`)
)

// mayMeanNow reports whether the server could convert a text, or a part of it, to the time of the transaction.
func (d *dialect) mayMeanNow(text string) bool {
	if !d.convertsNow {
		return false
	}
	text = strings.ToLower(text)
	return strings.Contains(text, "now") && wordNow.MatchString(text) // the pattern alone is slow
}

// quotesNow reports whether a string in a statement may mean now. PostgreSQL converts it when it parses the statement.
func quotesNow(statement string) bool {
	count := func(text string) int { return len(wordNow.FindAllString(strings.ToLower(text), -1)) }
	return count(statement) > count(maskPostgres(statement))
}

// plainTarget returns the table of an insert whose rows depend on its values alone, and "" for any other statement.
func (d *dialect) plainTarget(statement string) string {
	at := plainInsert.FindStringSubmatchIndex(d.mask(statement))
	if at == nil || d.convertsNow && quotesNow(statement) {
		return ""
	}
	return statement[at[2]:at[3]]
}
