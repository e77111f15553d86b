package kafka_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

// testJavaClient copies records of the Java client, which then compares partitions, keys, values and headers. The last record of the
// source is not acknowledged, and Kafka's admin API must show it as the lag.
func testJavaClient(t *testing.T, b *broker) {
	const records = 120
	in, out := b.newTopic(t, 7), b.newTopic(t, 7)
	n := newNode(t, false)
	source, sink := n.consumer(in, in.direct()), n.producer(out, 1, out.direct())
	var copying sync.WaitGroup
	t.Cleanup(copying.Wait)
	copying.Go(func() {
		var parts []*component.Message
		for i := range records {
			d, err := source.Receive(t.Context())
			if err != nil {
				return
			}
			part := d.Parts[0]
			part.ID, part.Key, part.Term = d.ID, d.ID, sink.term
			if parts = append(parts, part); i < records-1 {
				_ = d.Settle(t.Context(), nil)
			}
		}
		if err := sink.try(parts...); err != nil {
			t.Error(err)
		}
	})
	if got := b.Java(t, "testdata/Peer.java", b.Address, in.name, out.name, fmt.Sprint(records), "1"); got != "lag 1\n" {
		t.Errorf("the Java client reports:\n%s", got)
	}
	if r := out.read()[0]; header(r, "Understudy-Term") != "1:node" || header(r, "Understudy-Key") == "" || header(r, "Understudy-Possible-Duplicate") != "" {
		t.Errorf("the headers are %q", r.Headers)
	}
}
