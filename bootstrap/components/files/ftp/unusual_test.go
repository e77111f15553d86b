package ftp

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote/remotetest"
)

// scripted starts a server that answers each command with the text for its verb. LIST and RETR send their text as data, and STOR
// discards what it gets. SIZE and MDTM describe a file of 10 bytes. Before a transfer, only /file exists.
func scripted(t *testing.T, script map[string]string) files.Location {
	t.Helper()
	control, err := net.Listen("tcp", "127.0.0.1:0")
	remotetest.Must(t, err)
	data, err := net.Listen("tcp", "127.0.0.1:0")
	remotetest.Must(t, err)
	_, port, _ := net.SplitHostPort(data.Addr().String())
	replies := map[string]string{
		"USER": "230 ok", "FEAT": "211-Features\r\n MDTM\r\n211 End", "TYPE": "200 ok", "PWD": `257 "/"`, "CWD": "250 ok", "DELE": "250 ok", "NOOP": "200 ok",
		"EPSV": "229 (|||" + port + "|)", "SIZE": "213 10", "MDTM": "213 20240101000000",
	}
	session := func(conn net.Conn) {
		defer conn.Close()
		fmt.Fprint(conn, "220 ready\r\n")
		transferred := false
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			verb, name, _ := strings.Cut(lines.Text(), " ")
			reply := cmp.Or(script[verb], replies[verb], "502 unknown")
			switch {
			case verb == "SIZE" && name != "/file" && !transferred:
				reply = "550 no such file"
			case verb == "LIST" || verb == "RETR" || verb == "STOR":
				fmt.Fprint(conn, "150 begin\r\n")
				if transfer, err := data.Accept(); err == nil {
					if fmt.Fprint(transfer, script[verb]); verb == "STOR" {
						_, _ = io.Copy(io.Discard, transfer)
					}
					_ = transfer.Close()
				}
				reply, transferred = "226 complete", true
			}
			fmt.Fprint(conn, reply+"\r\n")
		}
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_, _ = control.Close(), data.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			conn, err := control.Accept()
			if err != nil {
				return
			}
			running.Go(func() { session(conn) })
		}
	})
	return remotetest.Locate(t, backend(), fmt.Sprintf("url: 'ftp://shop@%s', tls: false, directory: /", control.Addr()))
}

// A firewall can close a data connection in order, and the server then confirms the transfer.
func TestShortTransfersAreNoticed(t *testing.T) {
	t.Parallel()
	_, err := remotetest.Read(t.Context(), scripted(t, map[string]string{"RETR": "12345"}), "file")
	remotetest.WantError(t, err, "ended after 5 of 10 bytes")
	remotetest.WantError(t, remotetest.Write(t.Context(), scripted(t, nil), "new", remotetest.Random(20)), "stored 10 of 20 bytes")
}

func TestOddReplies(t *testing.T) {
	t.Parallel()
	listing := "total 4\r\n"
	for _, name := range []string{"good", "../up", "/etc/passwd", ".."} {
		listing += "-rw-r--r--    1 0        0               1 Jan 01  2024 " + name + "\r\n"
	}
	if names, err := remotetest.Names(t.Context(), scripted(t, map[string]string{"LIST": listing})); err != nil || fmt.Sprint(names) != "[good]" {
		t.Errorf("want only names inside the folder, got %q: %v", names, err)
	}
	remotetest.Must(t, remotetest.Probe(t.Context(), scripted(t, map[string]string{"LIST": "total 0\r\n"})))
	remotetest.WantError(t, remotetest.Probe(t.Context(), scripted(t, map[string]string{"LIST": "ORDERS.CSV;1 12 1-JAN-2024\r\n"})), "unknown format")
	remotetest.WantError(t, remotetest.Probe(t.Context(), scripted(t, map[string]string{"EPSV": "502 no", "PASV": "227 )("})), "malformed")
	_, err := remotetest.Read(t.Context(), scripted(t, map[string]string{"SIZE": "550 Permission denied."}), "file")
	remotetest.WantError(t, err, "Permission denied")
	_, err = remotetest.Read(t.Context(), scripted(t, map[string]string{"FEAT": "502 no"}), "file")
	remotetest.WantError(t, err, "lacks the MDTM command")
}

func TestWrongOptions(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		"url: 'ftps://u@h', tls: false":             "always uses TLS",
		"url: 'ftp://u@h', tls: false, ca-file: ca": "no effect without TLS",
		"url: 'ftp://u@h', cert-file: cert":         "set both cert-file and key-file",
		`url: 'ftp://u@h', password: "a\nb"`:        "line break",
	} {
		if _, err := remotetest.TryLocate(backend(), options+", directory: in"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: want %q, got %v", options, want, err)
		}
	}
}
