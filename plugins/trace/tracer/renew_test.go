package tracer

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

func TestRotatedHeadersAreSent(t *testing.T) {
	for _, protocol := range []string{protocolGRPC, protocolHTTP} {
		t.Run(protocol, func(t *testing.T) {
			c, endpoint := receive(t, protocol)
			file := filepath.Join(t.TempDir(), "headers")
			write := func(text string) {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("Api-Key: old")
			premain := contract.Premain{Options: "protocol=" + protocol + ",endpoint=" + endpoint + ",headers.file=" + file}
			cfg, err := parseConfig(premain)
			if err != nil {
				t.Fatal(err)
			}
			first, err := newExporter(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			exporter := &renewingExporter{spanExporter: first, cfg: cfg, log: slog.New(slog.DiscardHandler)}
			defer func() { _ = exporter.Shutdown(t.Context()) }()
			for _, step := range [][2]string{{"no header", "old"}, {"Api-Key: rotated", "rotated"}} {
				write(step[0])
				if err := exporter.ExportSpans(t.Context(), newSpans(cfg, premain, "test").of(journey("m1", "7:n1"))); err != nil {
					t.Fatal(err)
				}
				c.mu.Lock()
				if !slices.Equal(c.keys, step[1:]) {
					t.Errorf("with %q in the file, the header is %q", step[0], c.keys)
				}
				c.mu.Unlock()
			}
		})
	}
}
