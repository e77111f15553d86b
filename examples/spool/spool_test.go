package spool_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component/componenttest"

	"example.com/spool"
)

func TestMain(m *testing.M) {
	componenttest.ServeIfPlugin(spool.Definitions()...)
	os.Exit(m.Run())
}

// unmount makes a folder disappear for a while, as a network share can. A file in its place keeps Open from making a new one.
func unmount(t *testing.T, dir string) func() func() {
	return func() func() {
		if err := errors.Join(os.Rename(dir, dir+".away"), os.WriteFile(dir, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		return func() {
			if err := errors.Join(os.Remove(dir), os.Rename(dir+".away", dir)); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestConsumer(t *testing.T) {
	componenttest.Run(t, spool.Consumer(), func(t *testing.T) componenttest.Fixture {
		dir := t.TempDir()
		return componenttest.Fixture{
			Options: fmt.Sprintf("{directory: %q, interval: 5ms}", dir),
			Outage:  unmount(t, dir),
			Put: func(content []byte) error {
				partial := filepath.Join(dir, ".partial")
				return errors.Join(os.WriteFile(partial, content, 0o600), os.Rename(partial, filepath.Join(dir, rand.Text())))
			},
		}
	})
}

func TestProducer(t *testing.T) {
	componenttest.Run(t, spool.Producer(), func(t *testing.T) componenttest.Fixture {
		dir := t.TempDir()
		return componenttest.Fixture{
			Options: fmt.Sprintf("{directory: %q}", dir),
			Outage:  unmount(t, dir),
			Received: func() (contents [][]byte, err error) {
				files, err := filepath.Glob(filepath.Join(dir, "[^.]*"))
				for _, file := range files {
					content, failed := os.ReadFile(file)
					contents, err = append(contents, content), errors.Join(err, failed)
				}
				return contents, err
			},
		}
	})
}

func TestIBAN(t *testing.T) {
	componenttest.Run(t, spool.IBAN(), func(*testing.T) componenttest.Fixture {
		return componenttest.Fixture{
			Options: "{}",
			// Adding a multiple of 97 to the account number keeps the check digits.
			Sample: func(n int) []byte { return fmt.Appendf(nil, "DE89 37040044 %010d", 532013000+97*n) },
			Result: func(content []byte) [][]byte { return [][]byte{bytes.ReplaceAll(content, []byte(" "), nil)} },
			Bad:    []byte("DE88 37040044 0532013000"),
		}
	})
}
