package redact

import (
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/internal/logid"
)

// Libraries, drivers and servers put values into their errors in any form. So this file does not search a text for values. It keeps what
// is known to be none, and hides the rest:
//
//   - outside of quotes, a term of words.txt or of the configuration (vocabulary.go);
//   - in quotes, a term of the configuration after a word such as column, and the layout of a time;
//   - the digest of a message id;
//   - a number, an address or a position that its neighbours identify as such;
//   - the text of a user's throw, and of an error that has nothing to do with a message (verbatim.go).

const (
	// maxScanned bounds the work for an error that quotes a whole message.
	maxScanned = 32 << 10
	// reach is how many bytes before a term can identify it.
	reach = 40
)

const (
	// letter is any character outside of ASCII too.
	letter = `[\w\x{80}-\x{10FFFF}]`
	// termPattern matches a word, or several that are joined as in a file name, an address or a date.
	termPattern = letter + `(?:(?:` + letter + `|[-.:@+%=&?#~])*` + letter + `)?`
	// quotationPattern reaches to the end of a text that was cut off. Bloblang and PostgreSQL do not escape quotes, as in "Al "Bob" Doe".
	// Bloblang puts a boolean value in parentheses.
	quotationPattern = `"(?:"[\pL\d][^"]*")?(?: "[\pL\d][^"]*"|[^"\\]|\\.)*"?|\B'.*?(?:'\B|$)|\((?:true|false)\)`
	// namePattern matches a field as a mapping has written it, the names in the errors of PostgreSQL, MySQL and xmllint, a server's IPv6
	// address, and the validity of a certificate.
	namePattern = "field `[\\w.]+`" + `|(?:constraint|relation|null value in column) "\w+"|(?:Element|attribute) '(?:\{[^\s}]*\})?[\w.-]+'|` +
		`tcp6? \[[0-9a-f:]{2,39}\]:\d{1,5}|` + mysqlNamePattern + `|current time ` + timePattern + ` is (?:after|before) ` + timePattern
	mysqlNamePattern = `(?:for key|Check constraint) '[\w.]+'\B|` +
		"fails \\([`\\w.]+, CONSTRAINT `\\w+` FOREIGN KEY \\([`\\w, ]+\\) REFERENCES [`\\w.]+ \\([`\\w, ]+\\)"
	timePattern = `\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:Z|[-+]\d\d:\d\d)`
)

var (
	token     = regexp.MustCompile(`(?s)(` + namePattern + `)|(` + quotationPattern + `)|` + termPattern)
	hiddenRun = regexp.MustCompile(`\*\*\*(?:[ ,./]+\*\*\*)+`)
	urlStart  = regexp.MustCompile(`^[a-z]+://`)
	beforeURL = end(`\b(?i:get|head|post|put|patch|delete|url) `)
	// beforeName matches the words after which a quotation is a name. The layout of a time follows "as".
	beforeName = end(`\b(?i:column|field|table|property|element|attribute|header|metadata|variable|sheet|format|function|method|topic|` +
		`queue|stream|cache|resource|bucket|database|user|workflow|step|for key|has the key|as) |\(with `)
	// beforeLayout matches the words between a time and its layout.
	beforeLayout = end(`" (?:as|with) `)
	// layoutElement matches the part of a layout at which a parser has failed.
	layoutElement = whole(`"(?:%[A-Za-z]|2006|0[1-6]|15|Jan|January|Mon|Monday|MST|PM|[Z-]07:?00|[-/.:, T])"`)
	// beforeAnswer matches the words after which the clients of SFTP, FTP and SMTP quote a whole answer, and not a value in it.
	beforeAnswer = end(`\bsftp: |(?:^|: )[45]\d\d `)
)

// identified lists the terms that are no values, with the text that must precede and follow them.
var identified = []struct{ before, term, after *regexp.Regexp }{
	// Positions.
	{end(`\b(?i:line|column|row|part|index|byte|offset|segment|attempt|partition|page|at character)(?: \d+ of)? `), whole(`\d{1,9}`), nil},
	{end(`\b(?i:record|result|item|element|field|document|statement|version|schema|layout|block|member|message|operation)(?: \d+: value)? `),
		whole(`\d{1,3}`), nil},
	{end(`\bat |\bsegment \d+, `), whole(`[A-Z][A-Z0-9]{2}(?:-\d{1,2}(?:\.\d{1,2}){0,2})?`), nil}, // in HL7
	{end(`\bat (?:\w+ \()?`), whole(`script:\d+:\d+`), nil},

	// Limits and counts.
	{end(`\b(?:(?:max-[a-z-]+|limit) is|limit of|allows|at most|than or equal to|must be (?:less|greater) than) `), whole(`\d+(?:\.\d+)?`), nil},
	{nil, whole(`\d{1,12}`), start(`(?: of \d+)? (?:bytes|[KMG]iB|times|attempts|parts|rows|keys|columns|fields|records|items|lines|files|` +
		`messages|values|characters|digits|decimals|elements|nodes|pages|placeholders|redirects|responses|results)\b`)},
	{end(`\b(?:items|values|messages|changes|wait) \(`), whole(`\d{1,6}`), start(`\)| now\)`)},
	{end(`\b(?:after|within|for|in|of|than) `), whole(`(?:\d+(?:\.\d+)?(?:h|ms|m|s))+`), nil},

	// The codes and addresses of servers and programs.
	{end(`\b(?i:code|status) `), whole(`\d{1,3}`), nil},
	{end(`\b(?i:error) `), whole(`\d{1,4}`), nil},
	{end(`(?:^|: |\(|\b(?:with|answered|answers|returned|got) )`), whole(`[2-5]\d\d`), start(` (?:[A-Z"]|\d\.\d)`)},
	{end(`\b[45]\d\d `), whole(`[45]\.\d{1,3}\.\d{1,3}`), nil},
	{end(`\bSQLSTATE |\bError \d+ \(`), whole(`[0-9A-Z]{5}`), nil},
	{end(`\b(?:tcp|udp)[46]?:? |\d->`), whole(`\d{1,3}(?:\.\d{1,3}){3}:\d{1,5}`), nil},
}

func end(pattern string) *regexp.Regexp   { return regexp.MustCompile(`(?:` + pattern + `)$`) }
func start(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(?:` + pattern + `)`) }
func whole(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(?:` + pattern + `)$`) }

// WithoutValues returns the text of an error with its cause, its step and its field, and with Hidden in place of anything that may come
// from a message or a server. Hide secrets first.
func WithoutValues(err error) string {
	text := Shorten(err.Error(), maxScanned)
	var safe strings.Builder
	for _, verbatim := range VerbatimIn(err) {
		if at := indexOfCause(text, verbatim); at >= 0 {
			safe.WriteString(TextWithoutValues(text[:at]) + verbatim)
			text = text[at+len(verbatim):]
		}
	}
	return safe.String() + TextWithoutValues(text)
}

// indexOfCause returns where a text has a wrapped or joined error that begins with cause, or -1.
func indexOfCause(text, cause string) int {
	if strings.HasPrefix(text, cause) {
		return 0
	}
	for _, separator := range []string{": ", "\n"} {
		if at := strings.Index(text, separator+cause); at >= 0 {
			return at + len(separator)
		}
	}
	return -1
}

// TextWithoutValues is WithoutValues for an error of which only the text is left.
func TextWithoutValues(text string) string {
	text = Shorten(text, maxScanned)
	var safe strings.Builder
	copied := 0
	for _, at := range token.FindAllStringSubmatchIndex(text, -1) {
		before, found, after := text[max(0, at[0]-reach):at[0]], text[at[0]:at[1]], text[at[1]:]
		switch isName, isQuoted := at[2] >= 0, at[4] >= 0; {
		case isQuoted:
			found = quotationWithoutValue(before, found)
		case isName, isWord(before, found, after), isIdentified(before, found, after), isConfigured(lastFolder.FindString(before) + found):
		case logid.IsDigest(found):
		default:
			found = configuredPart(found)
		}
		safe.WriteString(text[copied:at[0]] + found)
		copied = at[1]
	}
	return hiddenRun.ReplaceAllString(safe.String()+text[copied:], Hidden)
}

// quotationWithoutValue keeps a name of the configuration only where the text calls it a name. Elsewhere it is a value that equals one.
func quotationWithoutValue(before, quoted string) string {
	opening, closing := quoted[:1], strings.Replace(quoted[:1], "(", ")", 1)
	inner := strings.TrimSuffix(quoted[1:], closing)
	if isLayout(before, quoted) {
		return quoted
	}
	if opening == `"` && beforeAnswer.MatchString(before) {
		return opening + TextWithoutValues(inner) + closing
	}
	isName := beforeName.MatchString(before) && term.FindString(inner) == inner
	isURL := beforeURL.MatchString(before) && urlStart.MatchString(inner)
	if isName || isURL {
		return opening + term.ReplaceAllStringFunc(inner, configuredPart) + closing
	}
	return opening + Hidden + closing
}

// isLayout reports whether a quotation is the layout of a time in the configuration, or an element of any layout.
func isLayout(before, quoted string) bool {
	return beforeLayout.MatchString(before) && (isConfigured(quoted) || layoutElement.MatchString(quoted))
}

func isIdentified(before, found, after string) bool {
	for _, rule := range identified {
		if rule.term.MatchString(found) && (rule.before == nil || rule.before.MatchString(before)) &&
			(rule.after == nil || rule.after.MatchString(after)) {
			return true
		}
	}
	return false
}
