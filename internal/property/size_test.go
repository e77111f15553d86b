package property_test

import (
	"testing"

	"github.com/understudy-ha/understudy/internal/property"
)

func TestSize(t *testing.T) {
	const key = "memory.limit"
	for text, want := range map[string]int64{
		"1GiB": 1 << 30, "512 MiB": 512 << 20, "2GB": 2e9, "67108864": 64 << 20, "": 0,
		"63MiB": -1, "1G": -1, "1.5GiB": -1, "-1GiB": -1, "GiB": -1, "9999999999TiB": -1,
	} {
		values, err := property.Read([]property.Property{property.Find(key)}, map[string]string{key: text})
		if got := values.Size(key); (err != nil) != (want < 0) || got != max(want, 0) {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}
