package interlok

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// regexpUse says how a pattern is applied, which decides how $ and . can be written in Go's syntax.
type regexpUse int

const (
	searchKey   regexpUse = iota // search in a name, which has no line breaks
	matchKey                     // match a whole name
	matchText                    // match a whole text
	searchText                   // search, and read groups
	replaceText                  // search, and replace; the group "end" has a line break that $ has consumed
)

// lineBreaks are the characters that end a line in Java.
const lineBreaks = `\r\n\x85\x{2028}\x{2029}`

var (
	leadingFlags = regexp.MustCompile(`^\(\?([ims]+)\)`)
	regexpToken  = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\\[pP]\{\w*\}|\\u[[:xdigit:]]{4}|\\x\{\w*\}|\\.|\(\?<\w+>|\(\?.|\[\^?\]?|&&|.`)
	category     = regexp.MustCompile(`^[LMNPSZ][a-z]?$`)
	posixClasses = map[string]string{
		"Lower": "lower", "Upper": "upper", "ASCII": "ascii", "Alpha": "alpha", "Digit": "digit", "Alnum": "alnum", "Punct": "punct",
		"Graph": "graph", "Print": "print", "Blank": "blank", "Cntrl": "cntrl", "XDigit": "xdigit", "Space": "space",
	}
)

// javaRegexp converts a Java pattern for names and other texts without line breaks. It adds no anchors.
func javaRegexp(text string) (string, error) { return convertRegexp(text, searchKey) }

// regexpAt is convertRegexp with an error as a gap. Its result always compiles.
func regexpAt(at *element, text string, use regexpUse) string {
	converted, err := convertRegexp(text, use)
	if err != nil {
		at.gap("%v", err)
	}
	return converted
}

// convertRegexp returns a Go pattern that matches what a Java pattern matches, or an error if there is none.
func convertRegexp(text string, use regexpUse) (string, error) {
	c := regexpConverter{use: use}
	if found := leadingFlags.FindStringSubmatch(text); found != nil {
		c.flags = found[1]
	}
	converted, err := c.convert(strings.TrimPrefix(text, "(?"+c.flags+")"))
	if use == matchKey || use == matchText {
		converted = "^(?:" + converted + ")$"
	}
	if flags := strings.ReplaceAll(c.flags, "m", ""); flags != "" {
		converted = "(?" + flags + ")" + converted
	}
	if err == nil {
		_, err = regexp.Compile(converted)
	}
	if err != nil {
		return "", fmt.Errorf("the regular expression %s is not supported: %w", text, err)
	}
	return converted, nil
}

type regexpConverter struct {
	use     regexpUse
	flags   string
	inClass bool
}

func (c *regexpConverter) convert(text string) (string, error) {
	var out strings.Builder
	tokens := regexpToken.FindAllString(text, -1)
	for i, token := range tokens {
		var err error
		switch {
		case strings.Contains(c.flags, "i") && (token[0] >= 0x80 || strings.HasPrefix(token, `\u`)):
			err = errors.New("Java ignores case only in ASCII") //nolint:staticcheck // a name
		case token[0] == '\\':
			token, err = c.escape(token)
		case c.inClass && (token[0] == '[' || token == "&&"):
			err = errors.New("character classes cannot be nested or intersected")
		case c.inClass:
			c.inClass = !strings.HasSuffix(token, "]")
		case token[0] == '[':
			c.inClass = true
		case strings.HasPrefix(token, "(?") && token != "(?:" && !strings.HasSuffix(token, ">"):
			err = errors.New("there is no lookaround, and the only flags are i, m and s at the start")
		case c.use == searchKey || c.use == matchKey:
		case token == "." && !strings.Contains(c.flags, "s"):
			token = "[^" + lineBreaks + "]"
		case token == "^" || token == "$":
			token, err = c.anchor(token, i == 0, strings.TrimLeft(strings.Join(tokens[i+1:], ""), ")"), i == len(tokens)-1)
		}
		if err != nil {
			return "", err
		}
		out.WriteString(token)
	}
	return out.String(), nil
}

// anchor converts ^ or $. In Java, $ also matches before a line break at the end. rest is what follows it and its closing parentheses.
func (c *regexpConverter) anchor(token string, first bool, rest string, last bool) (string, error) {
	multiline := strings.Contains(c.flags, "m")
	switch {
	case token == "^" && (!multiline || first && c.use == matchText):
		return token, nil
	case token == "^" && first && c.use == searchText:
		return `(?:^|[` + lineBreaks + `])`, nil
	case token == "^":
	case c.use == matchText && (rest == "" || rest[0] == '|' && !multiline):
		return token, nil
	case last && c.use == searchText && multiline:
		return `(?:[` + lineBreaks + `]|$)`, nil
	case last && !multiline:
		return `(?P<end>\r\n|[` + lineBreaks + `]|)$`, nil
	}
	return "", fmt.Errorf("%s has another meaning at this position", token)
}

func (c *regexpConverter) escape(token string) (string, error) {
	class := ""
	switch letter := token[len(token[:min(len(token), 2)])-1]; {
	case len(token) == 1:
	case letter == 's' || letter == 'S':
		class = "space"
	case letter == 'u' && len(token) == len(`\u0000`) && !strings.EqualFold(token[2:3], "d"):
		return `\x{` + token[2:] + `}`, nil
	case (letter == 'p' || letter == 'P') && len(token) > 2:
		name := token[3 : len(token)-1]
		if class = posixClasses[name]; category.MatchString(name) {
			return token, nil
		}
	case strings.IndexByte("dDwWtnrfaxQAz", letter) >= 0, !plainKey.MatchString("_" + token[1:]):
		return token, nil
	}
	if class == "" {
		return "", fmt.Errorf("%s has no exact equivalent", token)
	}
	if token[1] == 'S' || token[1] == 'P' {
		class = "^" + class
	}
	if c.inClass {
		return "[:" + class + ":]", nil
	}
	return "[[:" + class + ":]]", nil
}

var replacementToken = regexp.MustCompile(`(?s)\\.|\$\d|\$\{\w+\}|.`)

// javaReplacement converts the replacement text for a pattern that convertRegexp has made.
func javaReplacement(text string, pattern *regexp.Regexp) (string, error) {
	var out strings.Builder
	groups := pattern.NumSubexp()
	if pattern.SubexpIndex("end") == groups {
		groups--
	}
	for _, token := range replacementToken.FindAllString(text, -1) {
		name := strings.Trim(token, "${}")
		switch {
		case token[0] == '\\' && len(token) > 1:
			out.WriteString(strings.ReplaceAll(token[1:], "$", "$$"))
		case token[0] != '$' && token != `\`:
			out.WriteString(token)
		case len(token) == 2 && int(token[1]-'0') <= groups && groups < 10 && (token != "$0" || groups == pattern.NumSubexp()),
			len(token) > 2 && pattern.SubexpIndex(name) > 0:
			out.WriteString("${" + name + "}")
		default:
			return "", fmt.Errorf("%s in the replacement %q is not a group that is supported", token, text)
		}
	}
	return out.String(), nil
}
