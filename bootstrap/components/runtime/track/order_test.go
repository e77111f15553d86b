package track_test

import (
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/track"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestOrderText(t *testing.T) {
	spec := ports.Spec{OrderBy: &yaml.Node{Value: "this.k"}}
	tracker, faults := track.New(document.Source{File: "adapter.yaml"}, spec, component.OriginOf(), func(text string) string { return text })
	if len(faults) > 0 {
		t.Fatal(faults)
	}
	for contents, want := range map[string]string{
		`{"k": 170}`: "170", `{"k": 170.0}`: "170", `{"k": 1.7e2}`: "170", `{"k": "170"}`: "170", `{"k": 9007199254740993}`: "9007199254740993",
		`{"k": ["a b", 1]}`: `["a b" "1"]`, `{"k": 1}|{"k": 1}`: "1",
		`{}`: "", `{"k": ""}`: "", `{"k": {}}`: "", `{"k": []}`: "", `{"k": [1, null]}`: "", `no JSON`: "", `{"k": 1}|{"k": 2}`: "",
	} {
		got, err := tracker.OrderText([]ports.Batch{batch(nil, nil, strings.Split(contents, "|")...)})
		if got != want || component.IsContent(err) != (want == "") {
			t.Errorf("%s has the value %q, %v; want %q", contents, got, err, want)
		}
	}
}
