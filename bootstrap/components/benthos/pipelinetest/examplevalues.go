package pipelinetest

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A saved test must not contain the values of the developer's variables. It has example values of the same form instead.

var (
	urlValue     = regexp.MustCompile(`^(\w[\w+]*://)[^/?]*(/[^?]+)?`)
	addressValue = regexp.MustCompile(`^[\w.\[\]:-]*:\d+(?:,|$)`)
	mailValue    = regexp.MustCompile(`^[\w.+-]+@[\w.-]+$`)
	wholeNumber  = regexp.MustCompile(`^[-+]?\d+$`)
	decimalValue = regexp.MustCompile(`^[-+]?\d*\.\d+$`)
	sizeValue    = regexp.MustCompile(`^\d+ *[kKMGT]i?B$`)
	notInName    = regexp.MustCompile(`[^a-z0-9]+`)
)

// examplesFor returns the values that may replace that of a variable, the best first. They reveal only its form, and the scheme of a URL.
func examplesFor(name, value string) []string {
	if value == "" {
		return []string{""}
	}
	examples := slices.DeleteFunc(examplesLike(name, value), func(example string) bool { return example == value })
	if isSwitch(value) { // any example would reveal as much
		examples = append(examples, value)
	}
	return examples
}

// respelled returns another name for the file or folder that a value may name.
func respelled(value string) string {
	last := strings.LastIndex(value, "/") + 1
	return value[:last] + "./" + value[last:]
}

func examplesLike(name, value string) []string {
	word := strings.Trim(notInName.ReplaceAllString(strings.ToLower(name), "-"), "-")
	host, slash := word+".invalid", ""
	if strings.HasSuffix(value, "/") {
		slash = "/"
	}
	_, noDuration := time.ParseDuration(value)
	switch url := urlValue.FindStringSubmatch(value); {
	case value == "true" || value == "false":
		return []string{"true", "false"}
	case wholeNumber.MatchString(value): // a limit has to stay on the same side of the sample
		return []string{"7", "7000000", "0", "207"}
	case decimalValue.MatchString(value):
		return []string{"7.5", "7000000.5", "0.125"}
	case noDuration == nil:
		return []string{"7s", "7h", "7ms"}
	case sizeValue.MatchString(value):
		return []string{"7MiB", "7KiB"}
	case url != nil:
		rest := slash
		if url[2] != "" {
			rest = "/example" + slash
		}
		if strings.Contains(value, "?") {
			rest += "?example=1"
		}
		return []string{url[1] + host + rest, url[1] + "localhost" + rest}
	case addressValue.MatchString(value):
		return []string{host + ":7000"}
	case mailValue.MatchString(value):
		return []string{"example@" + host}
	case strings.HasPrefix(value, "/"):
		return []string{"/example/" + word + slash}
	}
	text := "example-" + word
	return []string{strings.ReplaceAll(text, "-", "_"), text, base64.StdEncoding.EncodeToString([]byte(text))}
}
