package adapter_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// loadWithVariables loads workflowText with a file of variables.
func loadWithVariables(t *testing.T, variables string, settings ...string) *spec.Config {
	t.Helper()
	file := filepath.Join(t.TempDir(), "site.properties")
	if err := os.WriteFile(file, []byte(variables), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := load(t, strings.Replace(workflowText(settings...), "  channels:", fmt.Sprintf("  variables: ['%s']\n  channels:", file), 1))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func withoutWorkflow(cfg *spec.Config) *spec.Config {
	return cfg.Without(spec.Unbuilt{Workflows: map[string]error{"w": errors.New("something is missing")}})
}

// takeOverUnbuilt starts an adapter that cannot build its workflow.
func (w *world) takeOverUnbuilt(t *testing.T, cfg *spec.Config, inFlight map[string]ports.Entry) *adapter.Adapter {
	t.Helper()
	maps.Copy(w.entries, inFlight)
	a, err := adapter.New(withoutWorkflow(cfg), w.factory, nil, nil, w.options())
	if err == nil {
		err = errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: slices.Collect(maps.Values(inFlight))}))
	}
	if err != nil {
		t.Fatal(err)
	}
	comeToRest()
	return a
}

func TestWaitingMessagesContinueWhenOrderByHasItsVariableAgain(t *testing.T) {
	for expression, variables := range map[string]string{"'${key}'": "key=this.k", "this.${key}": "key=k"} {
		scenario(t, func(t *testing.T, old *world) {
			stop(t, old.startBlocked(t))
			w := newWorld()
			w.keepTickets()
			a := w.takeOverUnbuilt(t, loadWithVariables(t, "", "order-by: "+expression), old.entries)
			if _, _, err := a.Reload(t.Context(), loadWithVariables(t, variables, "order-by: this.other"), w.factory); err == nil {
				t.Errorf("%s: order-by has changed while messages wait", expression)
			}
			complete := loadWithVariables(t, variables, "order-by: "+expression)
			_, dryRun := a.Forecast(t.Context(), complete, w.factory)
			_, _, reload := a.Reload(t.Context(), complete, w.factory)
			if err := errors.Join(dryRun, reload, a.DropFailed(t.Context(), "a1")); err != nil {
				t.Errorf("%s: %v", expression, err)
			}
			comeToRest()
			if got := w.producedIDs("a"); !slices.Equal(got, []string{"a2", "a3"}) {
				t.Errorf("%s: the producer has got %v", expression, got)
			}
			stop(t, a)
		})
	}
}

func TestDryRunDoesNotTakeAnUnbuiltWorkflowForARemovedOne(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		journal, memos := baseline.Load(nil, "earlier"), map[string]ports.Entry{}
		journal.Offer(baseline.Item{Key: "k", Digest: baseline.Digest{1}}, "change")
		for _, piece := range journal.Flush() {
			id := lists.MemoPrefix + "w/" + piece.Name
			memos[id] = ports.Entry{Entry: cluster.Entry{MessageID: id, Payload: piece.Data}}
		}
		cfg := loadWithVariables(t, "", "changes: {key: this.k}")
		a := w.takeOverUnbuilt(t, cfg, memos)
		if lines, err := a.Forecast(t.Context(), withoutWorkflow(cfg), w.factory); lines != nil || err != nil {
			t.Errorf("while it is unbuilt: %q, %v", lines, err)
		}
		if lines, err := w.forecast(t, a, workflowText()); !strings.Contains(lines, "--forget erases them") {
			t.Errorf("without the setting: %q, %v", lines, err)
		}
		stop(t, a)
	})
}

func TestRenameOfAnUnbuiltWorkflowWouldStrandItsPosition(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		text := strings.Replace(workflowText(), "{list: {}}", "{list: {position: id}}", 1)
		cfg, err := load(t, text)
		if err != nil {
			t.Fatal(err)
		}
		a := w.takeOverUnbuilt(t, cfg, nil)
		lines, err := w.forecast(t, a, strings.Replace(text, "id: w", "id: v", 1))
		if !strings.Contains(lines, adapter.StrandedPrefix) || !strings.Contains(lines, "would not continue at its position") {
			t.Errorf("got %q, %v", lines, err)
		}
		stop(t, a)
	})
}
