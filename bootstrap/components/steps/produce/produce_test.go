package produce_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/steps/produce"
	"github.com/understudy-ha/understudy/plugins/component"
)

// recorder notes the id and the name of each part. It refuses the content "bad", and is unreachable for "down".
type recorder struct{ got []string }

func (*recorder) Open(context.Context) error  { return nil }
func (*recorder) Close(context.Context) error { return nil }

func (r *recorder) Produce(_ context.Context, parts []*component.Message) error {
	return component.InTurn(parts, func(part *component.Message) error {
		switch string(part.Content) {
		case "bad":
			return component.Content(errors.New("refused"))
		case "down":
			return errors.New("unreachable")
		}
		name, err := part.Text("name")
		r.got = append(r.got, part.ID+" "+name)
		return err
	})
}

func build(t *testing.T, r *recorder, text string) (component.Service, error) {
	t.Helper()
	define := func(name string) component.Definition {
		spec := component.Spec{Name: name, Options: []component.Option{{Name: "name", Type: component.TypeTemplate, Required: true}}}
		return component.DefineProducer(spec, func(*component.Config, component.Env) (*recorder, error) { return r, nil })
	}
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	built, err := produce.Definition([]component.Definition{define("a"), define("b")}).Build(component.FromYAML(document.Content[0]), component.Env{})
	service, _ := built.(component.Service)
	return service, err
}

func part(key, content string) *component.Message {
	return &component.Message{ID: "m", Key: key, Content: []byte(content), Evaluated: map[string]component.Evaluation{"a.name": {Values: []any{content + ".txt"}}}}
}

func TestPartsArePassedOn(t *testing.T) {
	r := &recorder{}
	service, err := build(t, r, "a: {name: x}")
	if err != nil {
		t.Fatal(err)
	}
	results, err := service.Process(t.Context(), []*component.Message{part("m!1/1", "one"), part("m!1/2", "bad"), part("m!1/3", "three")})
	if err != nil || len(results) != 3 || results[0].Err != nil || !component.IsContent(results[1].Err) || string(results[2].Content) != "three" {
		t.Fatalf("results %+v, error %v", results, err)
	}
	if want := []string{"m!1/1 one.txt", "m!1/3 three.txt"}; !slices.Equal(r.got, want) {
		t.Errorf("the producer got %q, want %q", r.got, want)
	}
	if _, err := service.Process(t.Context(), []*component.Message{part("n!1/1", "down")}); err == nil || component.IsContent(err) {
		t.Errorf("an unreachable receiver gives %v, want a temporary failure", err)
	}
}

func TestOptions(t *testing.T) {
	for text, want := range map[string]string{
		"{}":                           "set exactly one of a, b",
		"{a: {name: x}, b: {name: y}}": "set exactly one of a, b",
		"a: {}":                        "a.name is missing",
	} {
		if _, err := build(t, &recorder{}, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
