package payload

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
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
		{"order " + MetaCredentials, "token=1", true},
		{"order " + MetaCredentials, "", false},
	} {
		p := New(&Options{})
		p.Originals.received.encoded = []byte(c.original)
		p.batches = []ports.Batch{&metaBatch{meta: map[string]string{MetaCredentials: c.marks}}}
		if got := p.Originals.carried(Result{WithOriginal: true}); (got != nil) != c.carried {
			t.Errorf("%+v: the mirror gets %q", c, got)
		}
	}
}
