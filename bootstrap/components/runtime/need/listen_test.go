package need

import (
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/internal/oserr"
)

// The port of a master that has just died is waited for, and that of another program not for long.
func TestListenWaitsForThePort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		taken, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		address := taken.Addr().String()
		began := time.Now()
		if _, err := Listen(t.Context(), address); !oserr.AddressInUse(err) || time.Since(began) != portPatience {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		opened := make(chan error)
		go func() {
			listener, err := Listen(t.Context(), address)
			if err == nil {
				err = listener.Close()
			}
			opened <- err
		}()
		synctest.Wait() // it waits for the port
		if err := errors.Join(taken.Close(), <-opened); err != nil {
			t.Error(err)
		}
		if _, err := Listen(t.Context(), "nowhere"); err == nil || !strings.Contains(err.Error(), "missing port") {
			t.Errorf("an address that is none: %v", err)
		}
	})
}
