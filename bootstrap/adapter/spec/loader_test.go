package spec

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestLoaderParsesAgainAfterEveryChange(t *testing.T) {
	const (
		adapter = "adapter: {id: %s, variables: node.properties, include: [channels/*.yaml]}"
		channel = "id: %s\nworkflows: [{id: w%[1]s, pool: '${POOL}', window: '${WINDOW}', consumer: {fs: {directory: in}}, producer: {drop: {}}}]"
	)
	dir := t.TempDir()
	file := filepath.Join(dir, "adapter.yaml")
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(name, format string, values ...any) {
		must(os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, format, values...), 0o644))
	}
	describe := func(cfg *Config, err error) string {
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(cfg.Digest, cfg.Channels[0].Workflows[0].Pool, cfg.Channels[0].Workflows[0].Window)
	}
	must(os.Mkdir(filepath.Join(dir, "channels"), 0o755))
	write("channels/a.yaml", channel, "a")
	write("node.properties", "POOL=2")
	t.Setenv("WINDOW", "10")

	var loader Loader
	var before string
	for _, change := range []struct {
		name    string
		make    func()
		invalid bool
	}{
		{name: "first load", make: func() { write("adapter.yaml", adapter, "one") }},
		{name: "adapter file", make: func() { write("adapter.yaml", adapter, "two") }},
		{name: "edited channel", make: func() { write("channels/a.yaml", channel, "b") }},
		{name: "new channel", make: func() { write("channels/c.yaml", channel, "c") }},
		{name: "deleted channel", make: func() { must(os.Remove(filepath.Join(dir, "channels/c.yaml"))) }},
		{name: "edited variables", make: func() { write("node.properties", "POOL=3") }},
		{name: "environment", make: func() { t.Setenv("WINDOW", "20") }},
		{name: "deleted variables", make: func() { must(os.Remove(filepath.Join(dir, "node.properties"))) }, invalid: true},
		{name: "restored variables", make: func() { write("node.properties", "POOL=3") }},
	} {
		change.make()
		want, parses := describe(Load(file)), loader.Parses()
		if want == before {
			t.Fatalf("%s: the change has no effect on %s", change.name, want)
		}
		before = want
		for range 3 {
			cfg, err := loader.Load(file)
			if got := describe(cfg, err); got != want || (err != nil) != change.invalid {
				t.Fatalf("%s: got %s, want %s", change.name, got, want)
			}
			cfg.Digest = "that of a release"
		}
		if parses := loader.Parses() - parses; parses != 1 && !change.invalid {
			t.Errorf("%s: %d parses, want 1", change.name, parses)
		}
	}
}

func TestTreeOfALoadedSourceNeedsNoParse(t *testing.T) {
	cfg, err := parse("adapter.yaml", []byte("adapter: {id: a, channels: [{workflows: [{consumer: &ends {fs: {directory: in}}, producer: *ends}]}]}"))
	if err != nil {
		t.Fatal(err)
	}
	loaded := cfg.Sources[0]
	plain := Source{Path: loaded.Path, Text: loaded.Text}
	loaded.Tree().Content[1].Content = nil // a caller may change its tree
	if !Equal(loaded.Tree(), plain.Tree()) {
		t.Error("the tree differs from that of the text")
	}
	allocations := func(s Source) float64 { return testing.AllocsPerRun(3, func() { s.Tree() }) }
	if copied, parsed := allocations(loaded), allocations(plain); copied > parsed/2 {
		t.Errorf("%v allocations for the tree, and %v with a parse", copied, parsed)
	}
	loaded.Text = []byte("edited")
	if loaded.Tree().Value != "edited" {
		t.Error("the tree is that of an earlier text")
	}
}
