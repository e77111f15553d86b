package replicated

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestStandbyCopy(t *testing.T) {
	// loaded is what the owner merges after a takeover, when the memo has become "9".
	for _, c := range []struct{ filed, mirrored, want, loaded string }{{"", "2", "2", "9"}, {"1", "2", "2", "9"}, {"3", "2", "3", "39"}, {"1", "", "1", "19"}} {
		synctest.Test(t, func(t *testing.T) {
			var set Set
			path := filepath.Join(t.TempDir(), "folder", "value")
			if err := write(path, c.filed); err != nil {
				t.Fatal(err)
			}
			set.Declare(Standby{File: path, Memo: "name", Ahead: func(filed, mirrored string) bool { return filed > mirrored }})
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			set.CopyMemos(ctx, func(context.Context) string { return "" }, func(context.Context, string) string { return c.mirrored }, func(err error) { t.Error(err) })
			var loaded string
			v := Value{File: path, Set: &set, Memo: &memo{text: "9"}, Merge: func(text string, _ Source) error {
				loaded += text
				return nil
			}}
			filed, _ := os.ReadFile(path)
			if err := v.Load(t.Context()); err != nil || string(filed) != c.want || loaded != c.loaded {
				t.Errorf("%+v: the file has %q, and the owner merges %q, %v", c, filed, loaded, err)
			}
		})
	}
}

func TestAnUnchangedMirrorIsRarelyRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set Set
		path, began, reads := filepath.Join(t.TempDir(), "value"), time.Now(), 0
		set.Declare(Standby{File: path, Memo: "name", Ahead: func(string, string) bool { return false }})
		version := func(context.Context) string {
			if time.Since(began) < 30*time.Second {
				return "before"
			}
			return "after"
		}
		ctx, cancel := context.WithTimeout(t.Context(), 32*time.Second)
		defer cancel()
		set.CopyMemos(ctx, version, func(ctx context.Context, _ string) string { reads++; return version(ctx) }, func(err error) { t.Error(err) })
		if filed, err := os.ReadFile(path); reads != 3 || string(filed) != "after" {
			t.Errorf("%d reads, want one at the start, one after 20 s and one after the change; the file has %q, %v", reads, filed, err)
		}
	})
}

func TestEveryValueIsInTheBackup(t *testing.T) {
	var set Set
	dir := t.TempDir()
	set.Declare(Standby{File: filepath.Join(dir, "declared", "a")})
	set.Declare(Standby{File: filepath.Join(dir, "declared", "b")})
	err := (&Value{File: filepath.Join(dir, "loaded"), Set: &set}).LoadFile()
	if got := set.Roots(dir); err != nil || !slices.Equal(got, []string{"declared", "loaded"}) {
		t.Error(got, err)
	}
}
