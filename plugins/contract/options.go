package contract

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ParseOptions parses the options of -agent:NAME=key=value,key=value. Spaces around keys and values are ignored. The error joins all
// unknown keys, repeated keys and parts without =.
func ParseOptions(options string, known ...string) (map[string]string, error) {
	values := map[string]string{}
	var faults []error
	for part := range strings.SplitSeq(options, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		key, value, found := strings.Cut(part, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		_, twice := values[key]
		switch {
		case !found:
			faults = append(faults, fmt.Errorf("option %q: want key=value; the keys are %s", part, strings.Join(known, ", ")))
		case !slices.Contains(known, key):
			faults = append(faults, fmt.Errorf("option %q is not known; the known ones are %s", key, strings.Join(known, ", ")))
		case twice:
			faults = append(faults, fmt.Errorf("option %q is given twice", key))
		default:
			values[key] = value
		}
	}
	return values, errors.Join(faults...)
}
