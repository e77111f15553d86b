package spec

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// describeLoaded returns what the tests of the loader vary.
func describeLoaded(cfg *Config, err error) string {
	if err != nil {
		return err.Error()
	}
	text := cfg.Digest
	for _, w := range cfg.workflows() {
		text += fmt.Sprintln(w.ID, w.Pool, w.Window)
	}
	return text
}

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
		want, parses := describeLoaded(Load(file)), loader.Parses()
		if want == before {
			t.Fatalf("%s: the change has no effect on %s", change.name, want)
		}
		before = want
		for range 3 {
			cfg, err := loader.Load(file)
			if got := describeLoaded(cfg, err); got != want || (err != nil) != change.invalid {
				t.Fatalf("%s: got %s, want %s", change.name, got, want)
			}
			cfg.Digest = "that of a release"
		}
		if parses := loader.Parses() - parses; parses != 1 && !change.invalid {
			t.Errorf("%s: %d parses, want 1", change.name, parses)
		}
	}
}

func TestLoaderParsesOnlySourcesThatDifferFromItsFile(t *testing.T) {
	const (
		adapter = "adapter: {id: a, variables: node.properties, include: [channels/*.yaml]}"
		channel = "id: %s\nworkflows: [{id: w%[1]s, pool: '${POOL}', window: '${WINDOW}', consumer: {fs: {directory: in}}, producer: {drop: {}}}]"
	)
	dir := t.TempDir()
	file := filepath.Join(dir, "adapter.yaml")
	write := func(name, text string) {
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, "channels"), 0o755), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	source := func(name, text string) Source { return Source{Path: name, Text: []byte(text)} }
	main, first := source(file, adapter), source("channels/a.yaml", fmt.Sprintf(channel, "a"))
	for name, c := range map[string]struct {
		sources []Source
		change  func()
		parses  int
	}{
		"same files":       {sources: []Source{main, first}},
		"edited on disk":   {sources: []Source{main, first}, change: func() { write(first.Path, fmt.Sprintf(channel, "b")) }},
		"adapter file":     {sources: []Source{source(file, adapter+"\n"), first}, parses: 1},
		"other channel":    {sources: []Source{main, source(first.Path, fmt.Sprintf(channel, "b"))}, parses: 1},
		"further channel":  {sources: []Source{main, first, source("channels/c.yaml", fmt.Sprintf(channel, "c"))}, parses: 1},
		"no channel":       {sources: []Source{main}, parses: 1},
		"kept variables":   {sources: []Source{main, first, source("node.properties", "POOL=4")}, parses: 1},
		"edited variables": {sources: []Source{main, first}, change: func() { write("node.properties", "POOL=3") }, parses: 1},
		"environment":      {sources: []Source{main, first}, change: func() { t.Setenv("WINDOW", "20") }, parses: 1},
	} {
		write("adapter.yaml", adapter)
		write(first.Path, string(first.Text))
		write("node.properties", "POOL=2")
		t.Setenv("WINDOW", "10")
		var loader Loader
		if _, err := loader.Load(file); err != nil {
			t.Fatal(err)
		}
		if c.change != nil {
			c.change()
		}
		if got, want := describeLoaded(loader.LoadSources(file, c.sources)), describeLoaded(LoadSources(file, c.sources)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
		if parses := loader.Parses() - 1; parses != c.parses {
			t.Errorf("%s: %d parses, want %d", name, parses, c.parses)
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
