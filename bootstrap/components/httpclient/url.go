package httpclient

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// urlTemplate is the option url. The value of an expression in it stays in its place: it cannot lead to another host, leave its segment of
// the path, or add a parameter. The exception is an expression at the very beginning, whose value is taken as a URL.
type urlTemplate []urlPiece

// urlPiece is a literal text or an expression.
type urlPiece struct {
	// text is the literal, or the source of the expression.
	text string
	// expression is nil for a literal.
	expression *service.InterpolatedString
	// escaped is set if the expression escapes its value by itself.
	escaped bool
	// parameters are the literals such as "&page=" in the expression, by which it adds an optional parameter.
	parameters []string
}

var (
	parameterLiteral = regexp.MustCompile(`"([?&][\w.$\[\]-]+=)`)
	hostAndPort      = regexp.MustCompile(`^(?:[\pL\pN_.-]+|\[[0-9A-Fa-f:.]+\])(?::\d+)?$`)
	hostLabels       = regexp.MustCompile(`^[\pL\pN_.-]*$`)
	hostLabel        = regexp.MustCompile(`^[\pL\pN_-]*$`)
	digits           = regexp.MustCompile(`^\d*$`)
)

// parseURLTemplate splits a text with ${! } into its pieces.
func parseURLTemplate(text string) (template urlTemplate, err error) {
	for text != "" {
		var piece urlPiece
		switch start := strings.Index(text, "${!"); {
		case start == 0:
			piece, err = leadingExpression(text)
		case start > 0:
			piece.text = text[:start]
		default:
			piece.text = text
		}
		if err != nil {
			return nil, err
		}
		template, text = append(template, piece), text[len(piece.text):]
	}
	return template, nil
}

// leadingExpression returns the expression that a text begins with. It ends at the first brace up to which it parses.
func leadingExpression(text string) (piece urlPiece, err error) {
	for end := range len(text) {
		if text[end] != '}' {
			continue
		}
		piece.text = text[:end+1]
		if piece.expression, err = service.NewInterpolatedString(piece.text); err != nil {
			continue
		}
		piece.escaped = strings.Contains(piece.text, "escape_url_query")
		for _, match := range parameterLiteral.FindAllStringSubmatch(piece.text, -1) {
			piece.parameters = append(piece.parameters, match[1])
		}
		return piece, nil
	}
	return piece, errors.Join(errors.New("url: an expression cannot be parsed"), err)
}

// errURL does not show the URL, which may have a secret in it.
var errURL = errors.New("url: want one such as https://example.com/orders")

func parseURL(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errURL
	}
	return u, nil
}

// expand returns the URL for a message.
func (t urlTemplate) expand(messages service.MessageBatch) (*url.URL, error) {
	address := ""
	for i, piece := range t {
		if piece.expression == nil {
			address += piece.text
			continue
		}
		value, err := messages.TryInterpolatedString(0, piece.expression)
		if err != nil {
			return nil, fmt.Errorf("url: %w", err)
		}
		if value, err = piece.fit(value, address, t[i+1:].literals()); err != nil {
			return nil, fmt.Errorf("url: the value of %s %w", piece.text, err)
		}
		address += value
	}
	return parseURL(address)
}

// literals returns the template with an x for each expression.
func (t urlTemplate) literals() (text string) {
	for _, piece := range t {
		if piece.expression != nil {
			text += "x"
		} else {
			text += piece.text
		}
	}
	return text
}

// fit returns the value of an expression as it may stand between before and after.
func (p *urlPiece) fit(value, before, after string) (string, error) {
	_, rest, hasScheme := strings.Cut(before, "://")
	if !hasScheme {
		return value, nil
	}
	for _, literal := range p.parameters {
		if parameter, adds := strings.CutPrefix(value, literal); adds {
			if !p.escaped && slices.ContainsFunc(p.parameters, func(other string) bool { return strings.Contains(parameter, other) }) {
				return "", errors.New("has several parameters: use one expression for each, or escape_url_query()")
			}
			return literal + p.escape(parameter, escapeQuery), nil
		}
	}
	switch {
	case strings.ContainsAny(rest, "?#"):
		return p.escape(value, escapeQuery), nil
	case strings.Contains(rest, "/"):
		return p.fitPath(value, before, after, url.PathEscape)
	case strings.HasPrefix(value, "/") && rest != "" && !strings.ContainsAny(upTo(after, "/?#"), "@.:"):
		return p.fitPath(value, before, after, func(path string) string { return (&url.URL{Path: path}).EscapedPath() })
	}
	return p.fitAuthority(value, rest[strings.LastIndex(rest, "@")+1:], upTo(after, "/?#"))
}

func (p *urlPiece) escape(value string, escape func(string) string) string {
	if p.escaped {
		return value
	}
	return escape(value)
}

// escapeQuery writes a space as %20, which servers decode in every part of a URL.
func escapeQuery(value string) string { return strings.ReplaceAll(url.QueryEscape(value), "+", "%20") }

// upTo returns a text up to the first of these characters.
func upTo(text, characters string) string {
	if end := strings.IndexAny(text, characters); end >= 0 {
		return text[:end]
	}
	return text
}

// fitPath escapes a value in the path. Escaping does not help against dot segments: many servers decode a path before they normalize it.
func (p *urlPiece) fitPath(value, before, after string, escape func(string) string) (string, error) {
	escaped := p.escape(value, escape)
	around := before[strings.LastIndex(before, "/")+1:] + upTo(escaped, "?#") + upTo(after, "/?#")
	if around == "" && strings.HasPrefix(after, "/") {
		return "", errors.New("is empty, and would remove a segment of the path")
	}
	if decoded, err := url.PathUnescape(around); err == nil {
		around = decoded
	}
	for segment := range strings.FieldsFuncSeq(around, func(r rune) bool { return r == '/' || r == '\\' }) {
		if segment = upTo(segment, ";"); segment == "." || segment == ".." {
			return "", errors.New(`has a segment "." or "..", and would leave its place in the path`)
		}
	}
	return escaped, nil
}

// fitAuthority checks a value between the scheme and the path. before and after are the rest of the authority.
func (p *urlPiece) fitAuthority(value, before, after string) (string, error) {
	var allowed *regexp.Regexp
	switch {
	case strings.Contains(after, "@"): // user or password
		return p.escape(value, escapeQuery), nil
	case value == "" && before != "":
		return "", nil
	case strings.HasSuffix(before, ":"): // host:PORT
		allowed = digits
	case strings.Contains(after, "."): // TENANT.example.com
		allowed = hostLabels
	case before == "": // the file leaves the whole host to the message
		allowed = hostAndPort
	case strings.HasSuffix(before, "-"), strings.HasSuffix(before, "."): // shop-REGION
		allowed = hostLabel
	case !strings.ContainsAny(before, ".:"): // shopNUMBER
		allowed = digits
	}
	if allowed == nil || !allowed.MatchString(value) {
		return "", errors.New("would lead to another host")
	}
	return value, nil
}
