package httppoll

import (
	"errors"
	"slices"
	"strings"
)

var errLink = errors.New(`the Link header cannot be read; want one such as <https://example.com/tickets?page=2>; rel="next", or set next-page`)

// nextLink returns the target of the first link with the relation "next" (RFC 8288), or "". A header that cannot be read is an error,
// because it may hide further pages.
func nextLink(headers []string) (string, error) {
	rest := strings.Join(headers, ",")
	for {
		rest = strings.TrimLeft(rest, " \t,")
		if rest == "" {
			return "", nil
		}
		target, parameters, closed := strings.Cut(rest[1:], ">")
		if rest[0] != '<' || !closed {
			return "", errLink
		}
		relations, after, err := relationsOf(parameters)
		if err != nil {
			return "", err
		}
		if slices.Contains(relations, "next") {
			return strings.TrimSpace(target), nil
		}
		rest = after
	}
}

// relationsOf reads the parameters of one link, and returns the words of its first rel in lower case.
func relationsOf(text string) (relations []string, rest string, err error) {
	for {
		text = strings.TrimLeft(text, " \t")
		if text == "" || text[0] == ',' {
			return relations, text, nil
		}
		if text[0] != ';' {
			return nil, "", errLink
		}
		var name, value string
		name, text = cutBefore(text[1:], "=;,")
		if strings.HasPrefix(text, "=") {
			if value, text, err = cutValue(strings.TrimLeft(text[1:], " \t")); err != nil {
				return nil, "", err
			}
		}
		if relations == nil && strings.EqualFold(strings.TrimSpace(name), "rel") {
			relations = strings.Fields(strings.ToLower(strings.Trim(value, "'")))
		}
	}
}

// cutValue splits a token or a quoted string from the text that follows it.
func cutValue(text string) (value, rest string, err error) {
	if !strings.HasPrefix(text, `"`) {
		value, rest = cutBefore(text, ";,")
		return value, rest, nil
	}
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return text[1:i], text[i+1:], nil
		}
	}
	return "", "", errLink
}

func cutBefore(text, characters string) (before, rest string) {
	if end := strings.IndexAny(text, characters); end >= 0 {
		return text[:end], text[end:]
	}
	return text, ""
}
