package methods

import (
	"errors"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/datepattern"
)

func dateMethods() map[string]method {
	define := func(build func(datepattern.Pattern, *time.Location) bloblang.Method) method {
		return method{
			params(bloblang.NewStringParam("pattern"), bloblang.NewStringParam("zone").Default("Local"), bloblang.NewStringParam("language").Default("en")),
			func(args *bloblang.ParsedParams) (bloblang.Method, error) {
				text, name, err := stringArguments(args, "pattern", "zone")
				pattern, patternErr := datepattern.Compile(text)
				language, languageErr := args.GetString("language")
				if languageErr == nil {
					pattern, languageErr = pattern.In(language)
				}
				zone, zoneErr := datepattern.Zone(name)
				return build(pattern, zone), errors.Join(err, patternErr, languageErr, zoneErr)
			},
		}
	}
	return map[string]method{
		"ts_format_pattern": define(func(pattern datepattern.Pattern, zone *time.Location) bloblang.Method {
			return bloblang.TimestampMethod(func(t time.Time) (any, error) { return pattern.Format(t.In(zone)), nil })
		}),
		"ts_parse_pattern": define(func(pattern datepattern.Pattern, zone *time.Location) bloblang.Method {
			return bloblang.StringMethod(func(text string) (any, error) { return pattern.Parse(text, time.Now().In(zone)) })
		}),
	}
}
