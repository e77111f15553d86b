package connect

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestCloseDiscardsOnlyAnAbandonedRequest(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ oneWay, dead, reads, discards bool }{
		"a request to a dead host":   {dead: true, reads: true, discards: true},
		"a request to a slow server": {reads: true},
		"an upload":                  {dead: true},
		"a one-way stream":           {oneWay: true, dead: true, reads: true},
	} {
		conn := pair(t, Dialer{OneWay: test.oneWay}, test.dead).(*Conn)
		if _, _ = conn.Write([]byte("order")); test.reads {
			_ = conn.SetReadDeadline(time.Now())
			_, _ = conn.Read(make([]byte, 1))
		}
		for began := time.Now(); test.dead && !isResending(conn.TCP) && time.Since(began) < time.Minute; {
			time.Sleep(checkEvery / 100)
		}
		socket, err := conn.TCP.File() // outlasts Close
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
		linger, err := unix.GetsockoptLinger(int(socket.Fd()), unix.SOL_SOCKET, unix.SO_LINGER)
		if _ = socket.Close(); err != nil || (linger.Onoff != 0) != test.discards {
			t.Errorf("%s: SO_LINGER is %+v, %v", name, linger, err)
		}
	}
}
