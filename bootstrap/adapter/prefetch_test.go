package adapter_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func (w *world) writesSoFar() []byte {
	return fmt.Append(nil, len(strings.Fields(w.sequence(toProducer))))
}

// The receiver of a post may change the table, so a lookup that was prefetched before the post has to be repeated.
func TestNoPrefetchedResultOutlastsAWrite(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		used, lastPost := 0, ""
		w.factory.services["prices"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			if lastPost != "" && !w.has(writeOf(lastPost)) {
				t.Errorf("%s was looked up before %s was posted", b.Text, lastPost)
			}
			if isPost(b.Text) {
				lastPost = b.Text
			}
			if result := ports.CallOf(ctx).Prefetched; result != nil {
				used++
				if now := w.writesSoFar(); string(result) != string(now) {
					t.Errorf("%s was prefetched after %s writes, and used after %s", b.Text, result, now)
				}
			}
			return []ports.Batch{b}, nil
		}
		w.serveAll(t, branches{tables{w.factory, false}}, "prices", counting{mirror{w}}, 200)
		if used == 0 {
			t.Error("no lookup was prefetched")
		}
	})
}
