package components_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestDocumentOfAJSONScannerIsLimited(t *testing.T) {
	before := budget.CurrentLimits()
	budget.SetLimits(budget.Limits{Size: 100_000, Parts: 100})
	t.Cleanup(func() { budget.SetLimits(before) })
	small, large := `"`+strings.Repeat("a", 90_000)+`"`, `"`+strings.Repeat("b", 400_000)+`"`
	documents := []string{small, small, small, large}
	for scanner, stream := range map[string]string{
		"json_documents": strings.Join(documents, "\n"), "json_array": "[" + strings.Join(documents, ",") + "]",
	} {
		path := filepath.Join(t.TempDir(), "in")
		must(t, os.WriteFile(path, []byte(stream), 0o600))
		w := run(t, workflow("consumer: {file: {paths: ['"+path+"'], scanner: {"+scanner+": {}}}}", "producer: {file: {path: DIR/out, codec: lines}}"))
		w.eventually(t, scanner, func() bool {
			failed, _ := w.FailedMessages(t.Context())
			return len(w.lines()) >= 3 && len(failed) > 0 && strings.Contains(failed[0].Error, "memory.max.result.size")
		})
	}
}

func TestFileIsNotNamedNaN(t *testing.T) {
	dir := t.TempDir()
	output := producer(t, factory(t, components.Options{}), "fs: {directory: '"+dir+"', name: '${! this.n.number() }.json'}")
	must(t, output.Open(t.Context()))
	must(t, output.Produce(within(t), batch(`{"n": "1.5"}`)))
	if err := output.Produce(within(t), batch(`{"n": "NaN"}`)); !component.IsContent(err) {
		t.Errorf("want a content fault: %v", err)
	}
	must(t, output.Close(within(t)))
	readFile(t, filepath.Join(dir, "1.5.json"))
}
