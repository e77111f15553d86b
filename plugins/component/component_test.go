package component_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

var options = []component.Option{
	{Name: "url", Type: component.TypeString, Required: true, Example: "x://host"},
	{Name: "mode", Type: component.TypeString, Default: "fast", Choices: []string{"fast", "safe"}},
	{Name: "count", Type: component.TypeInt, Default: "3", Min: "1", Max: "9"},
	{Name: "wait", Type: component.TypeDuration, Default: "1s", Min: "10ms"},
	{Name: "size", Type: component.TypeSize, Default: "1KiB"},
	{Name: "tags", Type: component.TypeStrings},
	{Name: "ca", Type: component.TypeFile},
	{Name: "headers", Type: component.TypeMap, Secret: true},
	{Name: "login", Type: component.TypeObject, Options: []component.Option{
		{Name: "user", Type: component.TypeString, Required: true, Example: "me"},
		{Name: "password", Type: component.TypeString, Secret: true},
		{Name: "cache", Type: component.TypeBool, Default: "true"},
	}},
	{Name: "routes", Type: component.TypeObjects, Options: []component.Option{{Name: "to", Type: component.TypeString}}},
}

func node(t *testing.T, text string) component.Node {
	t.Helper()
	parsed, err := component.ParseYAML(text)
	if err != nil {
		t.Fatal(err)
	}
	// What a plugin gets has been through JSON.
	encoded, err := json.Marshal(parsed)
	if err != nil {
		t.Fatal(err)
	}
	var decoded component.Node
	if err := json.Unmarshal(encoded, &decoded); err != nil {
		t.Fatal(err)
	}
	return decoded
}

func TestParseSpendsNothingOnOptionsThatAreNotSet(t *testing.T) {
	node, err := component.ParseYAML("{name: orders}")
	if err != nil {
		t.Fatal(err)
	}
	options := []component.Option{{Name: "name", Type: component.TypeString}}
	allocations := func() float64 { return testing.AllocsPerRun(3, func() { component.Parse(options, node, "") }) }
	alone := allocations()
	options = append(options, component.Option{Name: "poll", Type: component.TypeDuration, Default: "1s"},
		component.Option{Name: "tls", Type: component.TypeObject, Options: options})
	if got := allocations(); got != alone {
		t.Errorf("%v allocations with options that are not set, and %v without them", got, alone)
	}
}

func TestValuesAndDefaults(t *testing.T) {
	c := component.Parse(options, node(t, "{url: u, count: 9, tags: a, ca: ca.pem, headers: {k: v}, routes: [{to: x}]}"), "dir")
	got := []any{
		c.String("url"), c.String("mode"), c.Int("count"), c.Duration("wait"), c.Size("size"), c.Strings("tags"), c.Path("ca"),
		c.Object("login").Bool("cache"), c.Objects("routes")[0].String("to"), c.Has("wait"), c.Secrets(), c.Err(),
	}
	want := []any{"u", "fast", 9, time.Second, int64(1024), []string{"a"}, filepath.Join("dir", "ca.pem"), true, "x", false, []string{"v"}, nil}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestErrorsHavePositions(t *testing.T) {
	for text, want := range map[string]string{
		"{}":                               "line 1: url is missing; for example, url: x://host",
		"url: ''":                          "line 1: url: must not be empty; for example, x://host",
		"url: [a]":                         "line 1: url: want text, such as x://host",
		"url: u\nmode: saef":               `line 2: mode: unknown value "saef"; allowed here: safe, fast`,
		"url: u\ncount: 0":                 `line 2: count: "0": want a whole number, 1 or more`,
		"url: u\ncount: 10":                `line 2: count: "10": want a whole number, at most 9`,
		"url: u\nwait: 1ms":                "line 2: wait: 1ms is too short: at least 10ms",
		"url: u\nsize: 9999999999GiB":      `line 2: size: "9999999999GiB": want a size in bytes above 0, such as 4096, 10kB or 64MiB`,
		"url: u\ntags:\n- a\n- [b]":        "line 4: tags: want a list of texts",
		"url: u\nlogin:\n  password: p":    "line 3: login.user is missing; for example, user: me",
		"url: u\nlogin: me":                "line 2: login: want a mapping",
		"url: u\nroutes:\n- to: a\n- t: b": `line 4: unknown option "routes.t"; did you mean "to"? allowed here: to`,
		"count:\nurl: u\nwait: x":          "line 1: count: want a whole number\nline 3: wait: \"x\": want a duration, such as 200ms or 5s",
	} {
		if err := component.Parse(options, node(t, text), "").Err(); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

type sink struct{}

func (sink) Open(context.Context) error                          { return nil }
func (sink) Close(context.Context) error                         { return nil }
func (sink) Produce(context.Context, []*component.Message) error { return nil }

func defineSink(spec component.Spec) component.Definition {
	return component.DefineProducer(spec, func(c *component.Config, _ component.Env) (sink, error) {
		c.Errorf("url", "wrong scheme")
		c.Errorf("count", "follows from the parse error")
		c.Bool("mode")
		return sink{}, errors.New("and more")
	})
}

func TestBuildReportsAllErrors(t *testing.T) {
	_, err := defineSink(component.Spec{Name: "sink", Options: options}).Build(node(t, "count: x\nurl: u"), component.Env{})
	var got []string
	for _, e := range component.OptionErrors(err, 0) {
		got = append(got, fmt.Sprint(e.Line, e.Option))
	}
	if want := []string{"1count", "1mode", "1", "2url"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q:\n%v", got, want, err)
	}
}

func TestRegistryRefusesMistakes(t *testing.T) {
	var registry component.Registry
	if err := registry.Register(defineSink(component.Spec{Name: "sink", Options: options})); err != nil {
		t.Fatal(err)
	}
	for want, spec := range map[string]component.Spec{
		"registered twice": {Name: "sink"},
		"lower-case":       {Name: "Sink"},
		"unknown type":     {Name: "a", Options: []component.Option{{Name: "x"}}},
		"declared twice":   {Name: "a", Options: []component.Option{options[0], options[0]}},
		"want a duration":  {Name: "a", Options: []component.Option{{Name: "x", Type: component.TypeDuration, Default: "1"}}},
	} {
		if err := registry.Register(defineSink(component.Spec{Name: "other"}), defineSink(spec)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, found := registry.Lookup(component.KindProducer, "sink"); !found || len(registry.Definitions()) != 1 {
		t.Errorf("definitions: %v", registry.Definitions())
	}
}

func TestInTurnStopsAtATemporaryFailure(t *testing.T) {
	results := []error{nil, component.Content(errors.New("bad")), nil, errors.New("down"), nil}
	parts := make([]*component.Message, len(results))
	for i := range parts {
		parts[i] = &component.Message{Index: i}
	}
	calls := 0
	err := component.InTurn(parts, func(part *component.Message) error { calls++; return results[part.Index] })
	if calls != 4 || err == nil || err.Error() != "part 2: bad; part 4: down; part 5: down" {
		t.Errorf("%d calls, %v", calls, err)
	}
}
