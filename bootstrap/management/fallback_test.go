package management_test

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/management"
)

func TestFallbackPort(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	h, err := management.ListenHTTP(management.HTTPOptions{Listen: taken.Addr().String(), Fallback: true}, &probed{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if !h.FellBack() || !strings.HasPrefix(h.URL(), "http://127.0.0.1:") || h.URL() == "http://"+taken.Addr().String() {
		t.Errorf("it listens at %s, and %s is taken", h.URL(), taken.Addr())
	}
	if err := h.Close(); err != nil {
		t.Error(err)
	}
}
