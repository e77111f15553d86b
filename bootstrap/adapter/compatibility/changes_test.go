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

// releasePage returns the page of the manual that describes a level.
func releasePage(level Level) string { return "docs/releases/" + string(level) + ".md" }

// section returns the text between a heading of a page and the next heading.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	content, err := os.ReadFile("../../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(content), "\n"+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	return text
}

func TestManualListsEachBehaviourAtItsLevel(t *testing.T) {
	type place struct{ page, heading string }
	want := map[place][]string{}
	for _, b := range behaviours {
		at, line := place{releasePage(b.ends), "### Other changes at level " + string(b.ends)}, "- "+b.change+"."
		if b.scope == ofCluster || b.scope == ofProperty {
			selectedBy := map[scope]string{ofCluster: "the property or the adapter file", ofProperty: "the property"}[b.scope]
			at, line = place{"docs/reference/compatibility.md", "### Level of the cluster"}, fmt.Sprintf("| %s | %s | %s |", b.ends, selectedBy, b.change)
		}
		want[at] = append(want[at], line)
	}
	for at, lines := range want {
		listed := slices.DeleteFunc(strings.Split(section(t, at.page, at.heading), "\n"), func(line string) bool {
			return !strings.HasPrefix(line, "- ") && !strings.HasPrefix(line, "| 0.")
		})
		if !slices.Equal(listed, lines) {
			t.Errorf("below %q, %s must list:\n%s", at.heading, at.page, strings.Join(lines, "\n"))
		}
	}
}

// TestChangesAreComplete uses a node that every behaviour concerns.
func TestChangesAreComplete(t *testing.T) {
	var everything yaml.Node
	text := "{collect: 1, json_schema: 1, subprocess: 1, switch: 1, reply: 1, allowed_verbs: 1, http: 1, http_server: 1, http_client: {url: 1}, http_poll: 1, input_resources: 1, xml: 1, xlsx: 1, charset: 1, to: 1, websocket: 1, stdin: 1, sql: 1, table: 1, signature: 1, times: local, after: 1, jq: 1, try: 1, mutation: '${! calculate(1).ts_round(1) }'}"
	if err := yaml.Unmarshal([]byte(text), &everything); err != nil {
		t.Fatal(err)
	}
	node := Node{File: Base, Workflows: []WorkflowFacts{
		{ID: "a", Components: []*yaml.Node{&everything}, Services: true, Calculates: true, TakesRequests: true, Expects: true}, {ID: "b", AllNodes: true, SetsRemember: true, SetsChanges: true},
	}}
	node.Quorum = true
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
