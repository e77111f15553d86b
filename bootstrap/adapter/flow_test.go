package adapter_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// A variable can be the whole of a value within { } and [ ], as in Benthos, which replaces it before the YAML is read.
func TestVariablesInFlow(t *testing.T) {
	t.Setenv("POOL", "3")
	cfg, err := load(t, `adapter: {id: a, channels: [{workflows: [{pool: ${POOL:1}, retry: {max: ${TRIES:2} }, consumer: {list: {n: ${N:1}, of: [${A:x}, ${B:y}]}}, producer: {out: {}}}]}]}`)
	if err != nil {
		t.Fatal(err)
	}
	w := cfg.Channels[0].Workflows[0]
	if w.Pool != 3 || w.Retry.Max != 2 {
		t.Errorf("%+v", w)
	}
	if text := spec.Canonical(w.Consumer.Node); text != spec.Canonical(consumerOf(t, `{n: "${N:1}", of: ["${A:x}", "${B:y}"]}`).Node) {
		t.Error(text)
	}
	if _, err := load(t, "adapter: {id: ${ID:a}, channels: [}"); err == nil {
		t.Error("that is no YAML")
	}
}

func consumerOf(t *testing.T, options string) ports.Spec {
	t.Helper()
	cfg, err := load(t, "adapter: {id: a, channels: [{workflows: [{consumer: {list: "+options+"}, producer: {out: {}}}]}]}")
	if err != nil {
		t.Fatal(err)
	}
	return cfg.Channels[0].Workflows[0].Consumer
}
