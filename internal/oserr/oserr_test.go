package oserr_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/oserr"
)

// The errors come from the system, because its numbers are what is tested.
func TestSocketErrors(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address := listener.Addr().String()
	if _, err := net.Listen("tcp", address); !oserr.AddressInUse(err) || oserr.Refused(err) {
		t.Errorf("listen on a busy port: %v", err)
	}

	dialer := net.Dialer{Control: oserr.RefusePromptly}
	client, err := dialer.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	// The client's port is taken, and nothing listens on it.
	if _, err := dialer.Dial("tcp", client.LocalAddr().String()); !oserr.Refused(err) || oserr.Disconnected(err) {
		t.Errorf("dial a port without a listener: %v", err)
	}

	if err := server.(*net.TCPConn).SetLinger(0); err != nil {
		t.Fatal(err)
	}
	server.Close()
	for err == nil {
		_, err = client.Write([]byte("x"))
	}
	if !oserr.Disconnected(err) {
		t.Errorf("write after a reset: %v", err)
	}
}

func TestFileErrors(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir, nil, 0o600); !oserr.BadFileName(err) || oserr.DiskFull(err) {
		t.Errorf("write to a folder: %v", err)
	}
	program := filepath.Join(dir, "text.exe")
	if err := os.WriteFile(program, []byte(strings.Repeat("text\n", 100)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := exec.Command(program).Run(); !oserr.BadExecutable(err) {
		t.Errorf("run a text: %v", err)
	}
}
