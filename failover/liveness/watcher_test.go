package liveness

import (
	"net"
	"testing"

	"github.com/understudy-ha/understudy/internal/oserr"
)

// TestRefused: a port at which nobody listens is told from one that does not answer.
func TestRefused(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dial := NetDialer()
	conn, err := dial(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	// Nobody listens at the near end of the connection, nor can anybody as long as that has the port.
	if conn, err := dial(t.Context(), conn.LocalAddr().String()); err == nil {
		conn.Close()
		t.Error("a closed port answers")
	} else if !oserr.Refused(err) {
		t.Errorf("a refusal is not recognised: %v", err)
	}
}
