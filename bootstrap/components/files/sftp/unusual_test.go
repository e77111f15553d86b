package sftp

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote/remotetest"
)

// These tests use a server in the process, for what OpenSSH cannot be made to do.

// serve starts a server, and returns its folder for the given password.
func serve(t *testing.T, config *ssh.ServerConfig, handlers sftp.Handlers) func(password string) files.Location {
	t.Helper()
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	remotetest.Must(t, err)
	config.AddHostKey(key)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	remotetest.Must(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	session := func(conn net.Conn) {
		defer conn.Close()
		_, channels, _, err := ssh.NewServerConn(conn, config)
		if err != nil {
			return
		}
		if request := <-channels; request != nil {
			if channel, requests, err := request.Accept(); err == nil && (<-requests).Reply(true, nil) == nil {
				_ = sftp.NewRequestServer(channel, handlers).Serve()
			}
		}
	}
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { session(conn) })
		}
	})
	hosts := filepath.Join(t.TempDir(), "known_hosts")
	remotetest.Must(t, os.WriteFile(hosts, []byte(knownhosts.Line([]string{listener.Addr().String()}, key.PublicKey())), 0o600))
	return func(password string) files.Location {
		return remotetest.Locate(t, backend(), fmt.Sprintf("url: 'sftp://%s', user: shop, password: %s, known-hosts: %q, directory: /", listener.Addr(), password, hosts))
	}
}

func TestPasswords(t *testing.T) {
	t.Parallel()
	for _, methods := range []string{"password", "interactive", "password interactive", "password interactive, no prompt"} {
		var attempts atomic.Int32
		check := func(password string) (*ssh.Permissions, error) {
			if attempts.Add(1); password != "right" {
				return nil, errors.New("wrong")
			}
			return &ssh.Permissions{}, nil
		}
		config := &ssh.ServerConfig{}
		if strings.Contains(methods, "password") {
			config.PasswordCallback = func(_ ssh.ConnMetadata, password []byte) (*ssh.Permissions, error) { return check(string(password)) }
		}
		if strings.Contains(methods, "interactive") {
			config.KeyboardInteractiveCallback = func(_ ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
				if strings.Contains(methods, "no prompt") {
					return nil, errors.New("no devices")
				}
				answers, err := ask("", "", []string{"Password: "}, []bool{false})
				if err != nil {
					return nil, err
				}
				return check(answers[0])
			}
		}
		with := serve(t, config, sftp.InMemHandler())
		wrong := with("wrong")
		for range 3 {
			remotetest.WantError(t, remotetest.Probe(t.Context(), wrong), "refused the login of shop with the password")
		}
		if attempts.Load() != 1 {
			t.Errorf("%s: the server has counted %d failures, want 1", methods, attempts.Load())
		}
		remotetest.Must(t, remotetest.Probe(t.Context(), with("right")))
	}
}

// odd lists names that lead elsewhere, and answers reads with short packets.
type odd struct{ content []byte }

func (o odd) Fileread(*sftp.Request) (io.ReaderAt, error) { return o, nil }

func (o odd) ReadAt(p []byte, offset int64) (int, error) {
	return bytes.NewReader(o.content).ReadAt(p[:min(len(p), 20_000)], offset)
}

func (o odd) Filelist(request *sftp.Request) (sftp.ListerAt, error) {
	if request.Method == "List" {
		return listing{{"good", 1}, {"/", 1}, {"x/..", 1}, {"", 1}, {"null\x00", 1}, {"../../passwd", 1}}, nil
	}
	return listing{{"good", int64(len(o.content))}}, nil
}

type listing []info

func (l listing) ListAt(into []fs.FileInfo, offset int64) (n int, _ error) {
	for ; n < len(into) && int(offset)+n < len(l); n++ {
		into[n] = l[int(offset)+n]
	}
	return n, io.EOF
}

type info struct {
	name string
	size int64
}

func (i info) Name() string     { return i.name }
func (i info) Size() int64      { return i.size }
func (info) Mode() fs.FileMode  { return 0o600 }
func (info) ModTime() time.Time { return time.Unix(1, 0) }
func (info) IsDir() bool        { return false }
func (info) Sys() any           { return nil }

func TestOddServer(t *testing.T) {
	t.Parallel()
	server := odd{remotetest.Random(200_000)}
	at := serve(t, &ssh.ServerConfig{NoClientAuth: true}, sftp.Handlers{FileGet: server, FileList: server})("any")
	if names, err := remotetest.Names(t.Context(), at); err != nil || fmt.Sprint(names) != "[good passwd]" {
		t.Errorf("want only names inside the folder, got %q: %v", names, err)
	}
	if got, err := remotetest.Read(t.Context(), at, "good"); err != nil || !bytes.Equal(got, server.content) {
		t.Errorf("short packets: read %d of %d bytes: %v", len(got), len(server.content), err)
	}
}

func TestWrongOptions(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		"url: 'ftp://u@h', password: p":                           "want a URL such as sftp://",
		"url: 'sftp://u@h/in', password: p":                       "must not have a path; set directory",
		"url: 'sftp://u@h:70000', password: p":                    "between 1 and 65535",
		"url: 'sftp://h', password: p":                            "user: is missing",
		"url: 'sftp://u@h'":                                       "set key-file, password, or both",
		"url: 'sftp://u:p@h', password: q":                        "is also set in url",
		"url: 'sftp://u:p@h', rename: false, fence: true":         "needs rename: true",
		"url: 'sftp://u@h', password: p, key-passphrase: unknown": "no effect without key-file",
	} {
		if _, err := remotetest.TryLocate(backend(), options+", directory: in, known-hosts: k"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: want %q, got %v", options, want, err)
		}
	}
}
