package release

import (
	"path/filepath"
	"testing"
)

func FuzzDecodeUpload(f *testing.F) {
	for text, valid := range map[string]bool{
		`{"release": {"sources": [{}], "bundles": [{"files": [{"name": "a"}]}], "places": {"p": 0}}}`: true,
		`{"release": {"sources": [{}], "bundles": [{"files": [{"name": "../a"}]}]}}`:                  false,
		`{"release": {"sources": [{}], "places": {"p": 0}}}`:                                          false,
		`{"release": {"sources": [{}, {"name": "site.properties"}]}}`:                                 false,
		`{"release": {}}`: false, `null`: false,
	} {
		if _, err := DecodeUpload([]byte(text)); (err == nil) != valid {
			f.Errorf("%s: %v", text, err)
		}
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		u, err := DecodeUpload(text)
		if err != nil {
			return
		}
		for name := range u.Release.files {
			if !filepath.IsLocal(name) {
				t.Errorf("release %s would write %s", u.Release.Digest(), name)
			}
		}
	})
}
