package guard_test

import (
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/guard"
)

// A CSV file in UTF-16 that starts with a quote looks like JSON. Only a mutation that builds on the parsed content is refused.
func TestMutationMayReplaceContentThatLooksLikeJSON(t *testing.T) {
	const content = "\xff\xfe\"\x00a\x00\"\x00,\x00\"\x00b\x00\"\x00\n\x00"
	for mutation, refused := range map[string]bool{
		`root = {"size": content().length()}`:                false,
		"# comment\nroot = [content().length()]\nroot.1 = 2": false,
		`root.size = content().length()`:                     true,
		`root = [root]`:                                      true,
		`root = [this]`:                                      true,
		"root.a = 1\nif false {\nroot = {}\n}":               true,
	} {
		var node yaml.Node
		if err := node.Encode(map[string]string{"mutation": mutation}); err != nil {
			t.Fatal(err)
		}
		made := fixed{{service.NewMessage([]byte("{}"))}}
		results, err := guard.ForProcessor(&node, nil).Run(t.Context(), made, service.MessageBatch{service.NewMessage([]byte(content))})
		if err != nil {
			t.Fatal(err)
		}
		if reason := results[0][0].GetError(); (reason != nil) != refused {
			t.Errorf("%q: error %v, want one: %v", mutation, reason, refused)
		}
	}
}
