package worker

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// metaBatch has only metadata.
type metaBatch struct {
	ports.Batch
	meta map[string]string
}

func (b *metaBatch) Meta(name string) string { return b.meta[name] }

func TestOriginalCarriesNoDeletedCredential(t *testing.T) {
	for _, c := range []struct {
		original, marks string
		carried         bool
	}{
		{"order", "", true},
		{"order " + metaCredentials, "token=1", true},
		{"order " + metaCredentials, "", false},
	} {
		task := &task{loop: &Loop{}}
		task.loop.Workflow = &Workflow{Config: &spec.WorkflowConfig{}}
		task.content.original.encoded = []byte(c.original)
		task.content.batches = []ports.Batch{&metaBatch{meta: map[string]string{metaCredentials: c.marks}}}
		if got := task.carried(flow.Save{Share: true}); (got != nil) != c.carried {
			t.Errorf("%+v: the mirror gets %q", c, got)
		}
	}
}
