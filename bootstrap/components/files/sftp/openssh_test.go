package sftp

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote/remotetest"
	"github.com/understudy-ha/understudy/internal/testserver"
)

// optionsFor returns options for the server at an address, each followed by a comma.
func optionsFor(server *testserver.OpenSSH, address, dir string) string {
	return fmt.Sprintf("url: 'sftp://%s@%s', key-file: %s, known-hosts: %s, directory: %q,",
		server.User, address, server.KeyFile, server.KnownHosts(address, "ed25519"), dir)
}

func TestFaults(t *testing.T) {
	t.Parallel()
	server := testserver.StartOpenSSH(t, testserver.OpenSSHOptions{})
	remotetest.Faults(t, remotetest.Server{Freeze: server.Freeze, Restart: server.Restart, Unconditional: "rename: false,", Locate: func(t *testing.T, more string) files.Location {
		return remotetest.Locate(t, backend(), more+optionsFor(server, server.Address, t.TempDir()))
	}})
}

func TestHostKeysAndLogins(t *testing.T) {
	t.Parallel()
	server := testserver.StartOpenSSH(t, testserver.OpenSSHOptions{})
	dir := t.TempDir()
	probe := func(keyFile, knownHosts, more string) error {
		return remotetest.Probe(t.Context(), remotetest.Locate(t, backend(), fmt.Sprintf("url: 'sftp://%s@%s', key-file: %s, known-hosts: %s, directory: %q, %s",
			server.User, server.Address, keyFile, knownHosts, dir, more)))
	}
	fresh := filepath.Join(dir, "known_hosts")
	err := probe(server.KeyFile, fresh, "")
	remotetest.WantError(t, err, "the host key is unknown", "SHA256:", fresh)
	remotetest.Must(t, os.WriteFile(fresh, []byte(regexp.MustCompile(`\[127.*`).FindString(err.Error())+"\n"), 0o600))
	remotetest.Must(t, probe(server.KeyFile, fresh, "")) // the line from the error works
	remotetest.Must(t, probe(server.KeyFile, server.KnownHosts(server.Address, "ecdsa"), ""))
	remotetest.WantError(t, probe(server.KeyFile, server.KnownHosts(server.Address, "client"), ""), "the host key has changed", "line 1 of")

	remotetest.WantError(t, probe(server.NewKey("stranger", "ed25519", ""), fresh, ""), "refused the login", server.User, "the key SHA256:")
	remotetest.WantError(t, probe(filepath.Join(dir, "no-key"), fresh, ""), "key-file", "no-key")
	remotetest.WantError(t, probe(server.KeyFile+".pub", fresh, ""), "no private key")
	locked := server.NewKey("locked", "ed25519", "open sesame")
	public, err := os.ReadFile(locked + ".pub")
	remotetest.Must(t, errors.Join(err, os.WriteFile(server.KeyFile+".pub", public, 0o600)))
	remotetest.WantError(t, probe(locked, fresh, ""), "set key-passphrase")
	remotetest.WantError(t, probe(locked, fresh, "key-passphrase: wrong"), "check key-passphrase")
	remotetest.Must(t, probe(locked, fresh, "key-passphrase: open sesame"))
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	server := testserver.StartOpenSSH(t, testserver.OpenSSHOptions{FileLimit: 100_000})
	at := remotetest.Locate(t, backend(), optionsFor(server, server.Address, t.TempDir()))
	remotetest.WantError(t, remotetest.Write(t.Context(), at, "large", remotetest.Random(1<<20)), "quota is probably full")
	remotetest.Must(t, remotetest.Write(t.Context(), at, "small", remotetest.Random(100)))
	if names, err := remotetest.Names(t.Context(), at); err != nil || fmt.Sprint(names) != "[small]" {
		t.Errorf("the folder has %q: %v", names, err)
	}
}

func TestForbiddenRequests(t *testing.T) {
	t.Parallel()
	for deny, check := range map[string]func(error) bool{
		"posix-rename":        func(err error) bool { return errors.Is(err, errors.ErrUnsupported) },
		"posix-rename,rename": func(err error) bool { return err != nil && !errors.Is(err, fs.ErrNotExist) },
	} {
		server, dir := testserver.StartOpenSSH(t, testserver.OpenSSHOptions{Deny: deny + ",fsync"}), t.TempDir()
		at := remotetest.Locate(t, backend(), optionsFor(server, server.Address, dir))
		remotetest.Must(t, errors.Join(remotetest.Write(t.Context(), at, "a", nil), remotetest.Write(t.Context(), at, "b", nil)))
		if err := at.Storage.Rename(t.Context(), dir+"/a", dir+"/b", true); !check(err) {
			t.Errorf("without %s, replacing gives: %v", deny, err)
		}
		if err := at.Storage.Rename(t.Context(), dir+"/a", dir+"/c", false); strings.HasSuffix(deny, ",rename") {
			remotetest.WantError(t, err, "set rename: false")
		} else {
			remotetest.Must(t, err)
		}
	}
}
