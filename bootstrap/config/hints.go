package config

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/property"
)

// A valid value may still mean something other than its author intends. The functions below suggest what was probably meant. The value
// still applies as written, so that an upgrade does not change a node's behaviour.

// trailingComment is a # behind a value, with blanks around it.
var trailingComment = regexp.MustCompile(`^(.*?)\s+#(\s.*)?$`)

// hint returns what was probably meant by a value, and why the value does not mean that; two empty texts if there is no hint.
func hint(p property.Property, value string) (meant, why string) {
	if m := trailingComment.FindStringSubmatch(value); m != nil && m[1] != "" {
		return m[1], "a comment needs a line of its own"
	}
	if inner := unquoted(value); inner != "" && p.Type != property.Command && p.Type != property.Probe {
		return inner, "quotes are part of a value"
	}
	switch p.Type {
	case property.Path:
		return hintPath(value)
	case property.Duration:
		return hintDuration(p, value)
	}
	return "", ""
}

// unquoted returns what stands between quotes; empty if the value has none around it.
func unquoted(value string) string {
	runes := []rune(value)
	if len(runes) < 3 {
		return ""
	}
	for _, quotes := range []string{`""`, `''`, "“”", "„“", "‘’", "«»"} {
		pair := []rune(quotes)
		if inner := runes[1 : len(runes)-1]; runes[0] == pair[0] && runes[len(runes)-1] == pair[1] && !slices.Contains(inner, pair[0]) {
			return strings.TrimSpace(string(inner))
		}
	}
	return ""
}

// hintPath detects paths with syntax that only a shell would expand.
func hintPath(value string) (meant, why string) {
	home, err := os.UserHomeDir()
	for _, prefix := range []string{"~/", `~\`, "$HOME/", `%USERPROFILE%\`} {
		if rest, found := strings.CutPrefix(value, prefix); found && err == nil {
			return home + "/" + rest, strings.TrimRight(prefix, `/\`) + " is not replaced here"
		}
	}
	return "", ""
}

// durationWords are units as people write them.
var durationWords = regexp.MustCompile(`(?i)^([0-9.]+)\s*(ms|millis|milliseconds|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)$`)

// hintDuration detects bare numbers, which mean milliseconds, and units that are spelled out.
func hintDuration(p property.Property, value string) (meant, why string) {
	if m := durationWords.FindStringSubmatch(value); m != nil {
		meant = shortDuration(m[1], strings.ToLower(m[2]))
		if meant == value || p.Check(meant) != nil {
			return "", ""
		}
		return meant, "a unit is ms, s, m or h, without a space"
	}
	ms, err := property.ParseDuration(value)
	if err != nil || ms <= 0 || p.Unit == "ms" || strings.Trim(value, "0123456789") != "" {
		return "", ""
	}
	// A user who writes 30 where the default is 30s does not mean 30 ms.
	usual, unit := 2*time.Second, "s"
	if standard, err := property.ParseDuration(p.Default); err == nil {
		usual, unit = standard, p.Default[len(p.Default)-1:]
	}
	if ms >= usual/20 {
		return "", ""
	}
	for _, unit := range []string{unit, "s"} {
		if d, err := time.ParseDuration(value + unit); err == nil && d <= 30*usual && p.Check(value+unit) == nil {
			return value + unit, "a number without a unit is milliseconds"
		}
	}
	return "", ""
}

func shortDuration(number, word string) string {
	switch {
	case strings.HasPrefix(word, "ms"), strings.HasPrefix(word, "milli"):
		return number + "ms"
	case word[0] == 'd':
		if days, err := time.ParseDuration(number + "h"); err == nil {
			return strings.TrimSuffix((24 * days).String(), "0m0s")
		}
	}
	return number + word[:1]
}

// windowsPath is a path with single backslashes, which begin an escape in a properties file.
var windowsPath = regexp.MustCompile(`[=:\s]\s*([A-Za-z]:(?:\\[^\\\s]+)+\\?|\\\\?[^\\\s]+(?:\\[^\\\s]+)+)\s*$`)

// lostBackslashes returns the path on a line as its author meant it; empty if the line has none, or it is read as it is meant.
func lostBackslashes(line, value string) string {
	m := windowsPath.FindStringSubmatch(line)
	if m == nil || m[1] == value || !strings.Contains(m[1], `\`) {
		return ""
	}
	return strings.ReplaceAll(m[1], `\`, "/")
}
