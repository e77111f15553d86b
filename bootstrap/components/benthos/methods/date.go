package methods

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/datepattern"
)

// logger is global because Bloblang gives a method nothing but its arguments.
var logger atomic.Pointer[slog.Logger]

// SetLogger sets where the methods of this process warn of a doubtful result.
func SetLogger(log *slog.Logger) {
	logger.Store(log)
	warned.Clear()
}

// warned has the date patterns that have had their warning. A call with computed arguments is built anew for each message.
var warned sync.Map

func warnOfEnding(pattern string, ending error) {
	if log := logger.Load(); log != nil {
		if _, again := warned.LoadOrStore(pattern, true); !again {
			log.Warn(`ts_parse_pattern ignores an ending that may be a zone; set other_zone to "ignore" or "fail"`, "pattern", pattern, "error", ending)
		}
	}
}

func dateMethods() map[string]method {
	pattern, zone := bloblang.NewStringParam("pattern"), bloblang.NewStringParam("zone").Default("Local")
	language := bloblang.NewStringParam("language").Default("en")
	return map[string]method{
		"ts_format_pattern": {params(pattern, zone, language), formatByPattern},
		"ts_parse_pattern":  {params(pattern, zone, language, bloblang.NewStringParam("other_zone").Default("")), parseByPattern},
	}
}

func patternArguments(args *bloblang.ParsedParams) (datepattern.Pattern, *time.Location, error) {
	text, name, err := stringArguments(args, "pattern", "zone")
	pattern, patternErr := datepattern.Compile(text)
	language, languageErr := args.GetString("language")
	if languageErr == nil {
		pattern, languageErr = pattern.In(language)
	}
	zone, zoneErr := datepattern.Zone(name)
	return pattern, zone, errors.Join(err, patternErr, languageErr, zoneErr)
}

func formatByPattern(args *bloblang.ParsedParams) (bloblang.Method, error) {
	pattern, zone, err := patternArguments(args)
	return bloblang.TimestampMethod(func(t time.Time) (any, error) { return pattern.FormatIn(t, zone), nil }), err
}

func parseByPattern(args *bloblang.ParsedParams) (bloblang.Method, error) {
	pattern, zone, patternErr := patternArguments(args)
	choice, choiceErr := args.GetString("other_zone")
	if choice != "" && choice != "apply" && choice != "fail" && choice != "ignore" {
		choiceErr = fmt.Errorf("other_zone is %q, but must be apply, fail or ignore", choice)
	}
	return bloblang.StringMethod(func(text string) (any, error) {
		t, err := pattern.Parse(text, time.Now().In(zone))
		other, is := errors.AsType[*datepattern.OtherZoneError](err)
		if !is {
			return t, err
		}
		switch action := cmp.Or(choice, compatibility.Argument("ts_parse_pattern", "other_zone", "apply")); {
		case action == "ignore":
			return t, nil
		case action == "apply" && !other.Instant.IsZero():
			return other.Instant, nil
		case action == "apply" && other.Plausible:
			source, _ := args.GetString("pattern") // patternArguments has checked it
			warnOfEnding(source, other)
			return t, nil
		}
		return nil, fmt.Errorf(`%w, or set other_zone: "ignore"`, err)
	}), errors.Join(patternErr, choiceErr)
}
