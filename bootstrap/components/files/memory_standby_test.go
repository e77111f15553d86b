package files

import "testing"

func TestStandbyKeepsFinishedFilesThatTheMirrorLacks(t *testing.T) {
	stored := func(id uint64, file keptFile) string {
		return (&Memory{kept: map[uint64]keptFile{id: file}, dirty: true}).encode()
	}
	own := stored(1, keptFile{name: 7})
	for _, c := range []struct {
		name, filed, mirrored string
		stays                 bool
	}{
		{"unknown to the master", own, "{}", true}, {"a later version", own, stored(2, keptFile{name: 7}), false},
		{"forgotten by the master", stored(1, keptFile{name: 7, missing: 3}), "{}", false},
		{"a damaged file", "{", own, false}, {"a damaged memo", own, `{"kept":"AA=="}`, true},
	} {
		if got := keepsMore(c.filed, c.mirrored); got != c.stays {
			t.Errorf("%s: the file stays: %v", c.name, got)
		}
	}
}
