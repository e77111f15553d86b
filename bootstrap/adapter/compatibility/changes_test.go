package compatibility

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"
)

func TestEachDefaultHasAnEffect(t *testing.T) {
	rows := slices.Clone(table)
	for _, r := range respellings {
		rows = append(rows, r.Default)
	}
	for _, d := range rows {
		for name := range strings.SplitSeq(d.Types, " ") {
			setting := strings.TrimSpace(name + " " + d.Option + ": " + d.Value)
			if d.Kind == Method {
				setting = fmt.Sprintf("%s(%s: %q)", name, d.Option, d.Value)
			}
			if Effect(setting) == "" {
				t.Errorf("effects.go lacks a sentence for %s", setting)
			}
		}
	}
}

func TestManualListsEachBehaviourAtItsLevel(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{}
	for _, b := range behaviours {
		heading, line := "#### Other changes at level "+string(b.ends), "- "+b.change+"."
		if b.scope == ofCluster || b.scope == ofProperty {
			selectedBy := map[scope]string{ofCluster: "the property or the adapter file", ofProperty: "the property"}[b.scope]
			heading, line = "### Level of the cluster", fmt.Sprintf("| %s | %s | %s |", b.ends, selectedBy, b.change)
		}
		want[heading] = append(want[heading], line)
	}
	for heading, lines := range want {
		_, section, _ := strings.Cut(string(page), "\n"+heading+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		listed := slices.DeleteFunc(strings.Split(section, "\n"), func(line string) bool {
			return !strings.HasPrefix(line, "- ") && !strings.HasPrefix(line, "| 0.")
		})
		if !slices.Equal(listed, lines) {
			t.Errorf("below %q, docs/reference/compatibility.md must list:\n%s", heading, strings.Join(lines, "\n"))
		}
	}
}

// TestChangesAreComplete uses a node that every behaviour concerns.
func TestChangesAreComplete(t *testing.T) {
	var everything yaml.Node
	text := "{switch: 1, reply: 1, allowed_verbs: 1, http: 1, http_server: 1, http_client: 1, input_resources: 1, xml: 1, xlsx: 1, charset: 1, to: 1, websocket: 1, stdin: 1, sql: 1, table: 1, signature: 1, times: local, after: 1, jq: 1, try: 1, mutation: '${! calculate(1).ts_round(1) }'}"
	if err := yaml.Unmarshal([]byte(text), &everything); err != nil {
		t.Fatal(err)
	}
	node := Node{File: Base, Workflows: []WorkflowFacts{
		{ID: "a", Components: []*yaml.Node{&everything}, Services: true, Calculates: true}, {ID: "b", AllNodes: true, SetsRemember: true},
	}}
	lines := Changes(node)
	node.NodeFacts = NodeFacts{Election: true, Quorum: true, Keyed: true, Plugins: true, WaitsForStandby: true, FormerKeys: true, Variables: true, Imported: true}
	got := strings.Join(append(lines, Changes(node)...), "\n")
	for _, b := range behaviours {
		if !strings.Contains(got, b.change[1:]) {
			t.Errorf("no line has %q", b.change)
		}
	}
	if !strings.Contains(got, "would change workflow a: a quiet websocket") || !strings.Contains(got, "would change workflows a, b: without `restart`") {
		t.Errorf("the lines name the wrong workflows:\n%s", got)
	}
	if node.File, node.Cluster = Newest, Newest; len(Changes(node)) > 0 {
		t.Errorf("at the newest level: %q", Changes(node))
	}
}
