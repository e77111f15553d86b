package builtins

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// newParseTime returns the constructor of ts_parse, or with asText that of its older form, which returns RFC 3339.
func newParseTime(asText bool) bloblang.MethodConstructorV2 {
	return func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		layout, err := args.GetString("format")
		hasOffset := strings.Contains(layout, "-07") || strings.Contains(layout, "Z07")
		return bloblang.StringMethod(func(text string) (any, error) {
			parsed, err := time.Parse(layout, text)
			if err == nil && !hasOffset {
				err = checkZone(parsed, "-0700")
			} else if err == nil && strings.Contains(text, "UTC") {
				parsed = withOffset(parsed, layout, text)
			}
			switch {
			case err != nil:
				return nil, err
			case asText:
				return parsed.Format(time.RFC3339Nano), nil
			}
			return parsed, nil
		}), err
	}
}

// withOffset corrects a time such as 12:00 UTC+0200. Package time ignores an offset beside the name UTC, but not beside another name.
func withOffset(parsed time.Time, layout, text string) time.Time {
	renamed, err := time.Parse(strings.ReplaceAll(layout, "UTC", "WET"), strings.ReplaceAll(text, "UTC", "WET"))
	if err != nil || renamed.Equal(parsed) {
		return parsed
	}
	_, offset := renamed.Zone()
	return renamed.In(time.FixedZone("", offset))
}

// universalZone matches the names of zones whose offset is always 0.
var universalZone = regexp.MustCompile(`^(?:UTC|GMT|WET|(?:GMT)?[+-]0+)$`)

// checkZone refuses a time that was parsed without an offset, and whose zone is neither UTC nor that of the node. Package time reads
// such a time as UTC. directive is how a format asks for an offset.
func checkZone(parsed time.Time, directive string) error {
	name, _ := parsed.Zone()
	if parsed.Location() == time.Local || universalZone.MatchString(name) {
		return nil
	}
	return fmt.Errorf("the offset of the time zone %q is unknown; replace the name by its offset, as in "+
		`replace_all("CEST", "+0200"), and parse that with %s`, name, directive)
}

// resolveZone gives a time that has only the name of its zone the offset which that name has in the node's zone.
func resolveZone(parsed time.Time) (time.Time, error) {
	if name, _ := parsed.Zone(); universalZone.MatchString(name) {
		return parsed, nil
	}
	const layout = "2006-01-02 15:04:05.999999999 MST"
	resolved, err := time.Parse(layout, parsed.Format(layout))
	if err != nil {
		return resolved, err
	}
	return resolved, checkZone(resolved, "%z")
}
