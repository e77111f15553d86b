package property

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// parseSize reads a number of bytes, with the units that adapter files have.
func parseSize(value string) (int64, error) {
	digits := strings.TrimRight(value, "BkKMGTi")
	factor, known := map[string]int64{
		"": 1, "B": 1, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
	}[value[len(digits):]]
	n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
	if !known || err != nil || n <= 0 || n > math.MaxInt64/factor {
		return 0, fmt.Errorf("%s is not a size; want a number of bytes above 0, or a whole number with a unit (512MiB, 2GiB, 100MB)", Quote(value))
	}
	return n * factor, nil
}

func (p Property) checkSize(value string) error {
	size, err := parseSize(value)
	switch {
	case err != nil:
		return err
	case size < bound(p.Min, 0, parseSize):
		return fmt.Errorf("%s is too small; the minimum is %s", Quote(value), p.Min)
	case size > bound(p.Max, math.MaxInt64, parseSize):
		return fmt.Errorf("%s is too large; the maximum is %s", Quote(value), p.Max)
	}
	return nil
}

// Size returns a Size in bytes.
func (v Values) Size(key string) int64 { return get(v, key, parseSize, Size) }
