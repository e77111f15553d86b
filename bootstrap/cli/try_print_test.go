package cli

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/trial"
)

func TestTryPrintsStructuredMetadataAsJSON(t *testing.T) {
	var out strings.Builder
	metadata := map[string]any{"key": map[string]any{"id": "<7>"}, "list": []any{"a b", 1}, "text": "a b"}
	tryPrinter{w: &out}.parts([]trial.Part{{Content: "x", Metadata: metadata}}, nil)
	if want := "@key = {\"id\":\"<7>\"}\n@list = [\"a b\",1]\n@text = a b\n| x\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
