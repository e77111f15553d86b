package node

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"
)

// TestSystemdIsTold listens in the place of systemd.
func TestSystemdIsTold(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_USEC", "3000")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wait := notifySystemd(ctx, func() {}, slog.New(slog.DiscardHandler))
	for _, want := range []string{"READY=1", "WATCHDOG=1", "STOPPING=1"} {
		for got := ""; got != want; {
			text := make([]byte, 100)
			if err := systemd.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
			n, err := systemd.Read(text)
			if err != nil {
				t.Fatalf("waited for %s: %v", want, err)
			}
			got = string(text[:n])
		}
		if want == "WATCHDOG=1" {
			cancel()
		}
	}
	wait()
}
