package bridgetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// CheckSharedFence lets the masters of two clusters, and those that name none as in 0.3.0, write to one receiver. open returns a new producer.
func CheckSharedFence(t *testing.T, open func() ports.Producer) {
	t.Helper()
	type master struct{ cluster, term string }
	producers := map[master]ports.Producer{}
	write := func(m master, id string) error {
		b := message.NewBatch(service.MessageBatch{service.NewMessage([]byte(id))})
		b.SetMeta(ports.MetaMessageID, id)
		b.SetMeta(ports.MetaTerm, m.term)
		return producers[m].Produce(inCluster(t.Context(), m.cluster), b)
	}
	for i, step := range []struct{ cluster, term, fencedBy string }{
		{"", "2:a", ""}, {"north", "7:a", ""}, {"", "2:a", "7:a"}, {"south", "1:a", "2:a"},
		{"south", "3:a", ""}, {"north", "7:a", ""}, {"south", "4:b", ""}, {"south", "3:a", "4:b"}, {"north", "7:a", ""},
		{"north", "8:b", ""}, {"north", "7:a", "8:b"}, {"south", "4:b", ""}, {"south", "3:a", "4:b"},
		{"", "9:a", ""}, {"south", "12:a", ""}, {"north", "8:b", "9:a"}, {"north", "10:b", ""}, {"", "9:a", "12:a"},
	} {
		m, by := master{step.cluster, step.term}, ""
		if producers[m] == nil {
			producers[m] = open()
		}
		err := write(m, fmt.Sprint("step-", i))
		if fenced, is := errors.AsType[*component.FencedError](err); is {
			by, err = fenced.By.String(), nil
		}
		if err != nil || by != step.fencedBy {
			t.Fatalf("step %d, %+v: fenced by %q, error %v", i+1, step, by, err)
		}
	}
	var writing sync.WaitGroup
	for _, m := range []master{{"north", "10:b"}, {"south", "12:a"}} {
		writing.Go(func() {
			for i := range 20 {
				if err := write(m, fmt.Sprint(m.cluster, i)); err != nil {
					t.Errorf("while the other cluster writes: %v", err)
				}
			}
		})
	}
	writing.Wait()
}

func inCluster(ctx context.Context, identity string) context.Context {
	return ports.WithCall(ctx, func(c *ports.Call) { c.Cluster = func() string { return identity } })
}
