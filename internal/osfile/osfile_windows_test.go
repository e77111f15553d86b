package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/windows"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "order")
	must(t, os.WriteFile(path, []byte("x"), 0o644))
	return path
}

func TestOneRenameWins(t *testing.T) {
	for range 50 {
		path := newFile(t)
		var won atomic.Int32
		var renames sync.WaitGroup
		for i := range 4 {
			renames.Go(func() {
				if RenameNew(path, path+strconv.Itoa(i)) == nil {
					won.Add(1)
				}
			})
		}
		renames.Wait()
		if won.Load() != 1 {
			t.Fatalf("%d renames of one file succeeded", won.Load())
		}
	}
}

// A process that has opened a file to rename it excludes all others, whichever sharing mode it allows.
func TestRenameIsExclusive(t *testing.T) {
	path := newFile(t)
	other, err := openHandle(path, windows.DELETE, shareAll, 0)
	must(t, err)
	defer windows.CloseHandle(other)
	if err := renameExclusively(path, path+".wip"); !errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		t.Errorf("got %v, want a sharing violation", err)
	}
}

func TestRenameNewKeepsTheTarget(t *testing.T) {
	if err := RenameNew(newFile(t), newFile(t)); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want fs.ErrExist", err)
	}
}

func TestHeldFileIsRetried(t *testing.T) {
	for name, op := range map[string]func(string) error{
		"Remove":    Remove,
		"Rename":    func(path string) error { return Rename(path, path+"2") },
		"RenameNew": func(path string) error { return RenameNew(path, path+"2") },
	} {
		synctest.Test(t, func(t *testing.T) {
			path := newFile(t)
			scanner, err := openHandle(path, windows.GENERIC_READ, windows.FILE_SHARE_READ, 0)
			must(t, err)
			if op(path) == nil {
				t.Errorf("%s succeeded on a held file", name)
			}
			time.AfterFunc(300*time.Millisecond, func() { _ = windows.CloseHandle(scanner) })
			if err := op(path); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestReaderDoesNotBlockOthers(t *testing.T) {
	path := newFile(t)
	file, err := Open(path)
	must(t, err)
	defer file.Close()
	must(t, RenameNew(path, path+"2"))
	must(t, Remove(path+"2"))
}

func TestNames(t *testing.T) {
	for _, name := range []string{"CON", "nul.txt", "Com1 .tar.gz", "a:b", "a?", "a*", `a"`, "a|b", "<a>", "a.", "a ", "a\tb"} {
		if !Reserved(name) {
			t.Errorf("%q is accepted", name)
		}
	}
	for _, name := range []string{"console", "a.con", "com10", ".a", "a b", "Müller", ".."} {
		if Reserved(name) {
			t.Errorf("%q is refused", name)
		}
	}
}

func TestURLPath(t *testing.T) {
	for _, c := range [][3]string{
		{"", "/C:/in", "C:/in"}, {"localhost", "/./in", "/./in"}, {"C:", "/in", "C:/in"}, {"server", "/share/in", "//server/share/in"},
		{"", "//server/share", "//server/share"}, {"", "///server/share", "//server/share"},
	} {
		if got, ok := URLPath(c[0], c[1]); !ok || got != c[2] {
			t.Errorf("file://%s%s is %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestAccessControlLists(t *testing.T) {
	open, err := windows.SecurityDescriptorFromString("D:P(A;OICI;FA;;;WD)")
	must(t, err)
	expose := func(path string) {
		t.Helper()
		must(t, setACL(path, open, entryItself))
		if CheckACL(path) == nil {
			t.Fatalf("%s is open to everyone, and accepted", path)
		}
	}
	dir := t.TempDir()
	expose(dir)
	must(t, MkdirPrivate(dir))
	must(t, CheckACL(dir))

	expose(dir)
	key := filepath.Join(dir, "key")
	file, err := CreatePrivate(key)
	must(t, err)
	must(t, file.Close())
	must(t, CheckACL(key))
	if _, err := CreatePrivate(key); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want fs.ErrExist", err)
	}

	other := newFile(t)
	expose(other)
	must(t, CopyACL(key, other))
	must(t, CheckACL(other))
	expose(other)
	must(t, MakePrivate(other))
	must(t, CheckACL(other))
}
