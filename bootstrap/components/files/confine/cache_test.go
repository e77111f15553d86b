package confine

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"
)

func TestCacheKeys(t *testing.T) {
	root := t.TempDir()
	c := &cache{dir: filepath.Join(root, "cache"), files: service.NewFS(service.OSFS())}
	if err := os.Mkdir(c.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	keys := []string{"plain", "../beside", `..\beside`, "a/../plain", "..", ".", "", "/", "a\x00b", strings.Repeat("k", 300)}
	for _, key := range keys {
		_, missing := c.Get(t.Context(), key)
		err := errors.Join(c.Add(t.Context(), key, []byte("first"), nil), c.Set(t.Context(), key, []byte(key), nil))
		again := c.Add(t.Context(), key, nil, nil)
		if value, _ := c.Get(t.Context(), key); err != nil || string(value) != key ||
			!errors.Is(missing, service.ErrKeyNotFound) || !errors.Is(again, service.ErrKeyAlreadyExists) {
			t.Errorf("%.20q: got %.20q; %v, %v, %v", key, value, missing, err, again)
		}
	}
	inside, _ := os.ReadDir(c.dir)
	beside, _ := os.ReadDir(root)
	if _, err := os.Stat(filepath.Join(c.dir, "plain")); err != nil || len(inside) != len(keys) || len(beside) != 1 {
		t.Errorf("the cache has %v, and its parent %v", inside, beside)
	}
}
